# Checks the format, the lints and the tests on each platform. `.ci/run` runs these checks and the slower ones on Linux.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      # The text of the embedded scenarios is part of each trace, so Git must not convert their line endings on Windows.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
      # A newer compiler may have new lints, so the workflow uses the version that Cargo.toml requires.
      - name: Install Rust
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --no-self-update --profile default
          rustup default "$version"
      - run: cargo fmt --all -- --check
      - run: cargo clippy --all-targets -- -D warnings
      - run: cargo test --no-fail-fast
      # Services need madsim, which does not support Windows.
      - if: runner.os != 'Windows'
        run: cargo test -p tribunal-rdkafka -p shop-service --no-default-features --features tribunal-rdkafka/simulation
