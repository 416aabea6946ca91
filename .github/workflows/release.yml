# A tag such as v0.1.0, with the version of Cargo.toml, becomes a release: an archive for each system, the page as one file, checksums.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  # The site is the same for every system.
  site:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - name: The tag is the version
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup update stable && rustup default stable && rustup target add wasm32-unknown-unknown
      - run: web/build
      - uses: actions/upload-artifact@v4
        with:
          name: site
          path: web/dist

  pack:
    needs: site
    strategy:
      fail-fast: false
      matrix:
        # Not the newest Linux: the program needs at least the C library that it was built with.
        os: [ubuntu-22.04, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    steps:
      # Scenarios are built in, and their text is a part of a trace: Windows must not change their line ends.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: site
          path: web/dist
      - run: rustup update --no-self-update stable && rustup default stable
      - run: .ci/pack --site web/dist
      - uses: actions/upload-artifact@v4
        with:
          name: pack-${{ matrix.os }}
          path: target/pack/tribunal-*

  release:
    needs: pack
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: pack-*
          path: packs
      - name: One folder, with checksums
        run: mkdir release && for file in packs/*/*; do cp "$file" release; done && cd release && sha256sum tribunal-* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" release/* --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
