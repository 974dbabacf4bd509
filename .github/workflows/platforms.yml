name: macOS and Windows

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

# In a private repository, these runners cost several times as much as Linux.
jobs:
  check:
    if: ${{ !github.event.repository.private || github.event_name == 'workflow_dispatch' || vars.SEEDLOG_ALL_JOBS == 'true' }}
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/toolchains
      - run: .ci/platform
      - run: .ci/packages full
        if: ${{ !cancelled() }}
