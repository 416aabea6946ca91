//! Tests the import of Compose files.
