# Publishes the manual on GitHub Pages. It runs only on request, because Pages must first be enabled for the repository.
name: Site

on:
  workflow_dispatch:
    inputs:
      revision:
        description: The tag or branch whose manual is published
        default: main
        required: true

permissions:
  contents: read

concurrency: pages

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          ref: ${{ inputs.revision }}
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/site dist
      - uses: actions/upload-pages-artifact@v4
        with:
          path: dist

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4
