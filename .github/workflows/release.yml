# Publishes a release when a tag such as v0.1.0 is pushed. The tag must match the version in Cargo.toml. A release contains an archive
# and the three test kits for each platform, the web page as a single file, and their checksums.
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
  # The site is platform-independent, so it is built only once.
  site:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - name: Check that the tag matches the version
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: rustup update stable && rustup default stable && rustup target add wasm32-unknown-unknown
      - run: sudo apt-get update && sudo apt-get install -y binaryen zopfli
      - run: web/build
      - uses: actions/upload-artifact@v7
        with:
          name: site
          path: web/dist

  pack:
    needs: site
    strategy:
      fail-fast: false
      matrix:
        # The Ubuntu release does not matter, because .ci/dist links against glibc 2.28 and fails if the binary needs a newer one.
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v8
        with:
          name: site
          path: web/dist
      - run: rustup update --no-self-update stable && rustup default stable
      - name: Install llvm-profdata for profile-guided optimization
        run: rustup component add llvm-tools
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - run: .ci/pack --site web/dist
      - run: kits/build target/pack
      - uses: actions/upload-artifact@v7
        with:
          name: pack-${{ matrix.os }}
          path: target/pack/tribunal*

  release:
    needs: pack
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: pack-*
          path: packs
      - name: Collect the artifacts and compute their checksums
        run: mkdir release && for file in packs/*/*; do cp "$file" release; done && cd release && sha256sum tribunal* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" release/* --repo "$GITHUB_REPOSITORY" --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}
