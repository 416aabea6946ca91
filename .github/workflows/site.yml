# Publishes the site to GitHub Pages. To set up publishing in a fork, enable Actions, select "GitHub Actions" under
# Settings > Pages > Source, and run this workflow once manually. After that, every push to main publishes the site.
name: site

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: site
  cancel-in-progress: true

jobs:
  build:
    runs-on: ubuntu-latest
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v5
      - id: pages
        uses: actions/configure-pages@v6
      - run: rustup update stable && rustup default stable && rustup target add wasm32-unknown-unknown
      - run: sudo apt-get update && sudo apt-get install -y binaryen zopfli
      - run: web/build
        env:
          TRIBUNAL_PAGE: ${{ steps.pages.outputs.base_url }}/
      - uses: actions/upload-pages-artifact@v5
        with:
          path: web/dist

  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.publish.outputs.page_url }}
    steps:
      - id: publish
        uses: actions/deploy-pages@v5
