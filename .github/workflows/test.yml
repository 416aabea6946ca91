# Runs `.ci/run` for every change, and all of `.ci/full` for every push to main. macOS and Windows run only the Rust stages.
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
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the `docs` stage compares with an earlier release
      # A newer compiler may have new lints, so the workflow uses the version that Cargo.toml requires.
      - name: Install Rust
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --no-self-update --profile default
          rustup default "$version"
      - run: .ci/run ${{ runner.os != 'Linux' && 'format clippy test' || '' }}
      # Services need madsim, which does not support Windows.
      - if: runner.os != 'Windows'
        run: .ci/full services

  full:
    if: github.event_name == 'push'
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - name: Install Rust
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --no-self-update --target wasm32-unknown-unknown
          rustup default "$version"
      - run: cargo install --locked mdbook
      - run: .ci/full
