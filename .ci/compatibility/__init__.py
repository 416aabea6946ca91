"""The code that `.ci/api` and `.ci/stable-api` share, and its tests."""
