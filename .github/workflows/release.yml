# This workflow has not run on GitHub yet. It has only been checked with actionlint.
# It keeps the files of a release as artefacts of the run, and publishes nothing. The tests with real servers need root
# on Debian, and are in .ci/run.
name: Test and build

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # Some tests build earlier releases.
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version-file: .node-version
      - run: npm ci
      # With CI set, a test fails where it would otherwise skip for lack of a server.
      - run: env -u CI npm test
      - run: npm run release
      - uses: actions/upload-artifact@v5
        with:
          name: release-${{ matrix.os }}
          path: build/release
          if-no-files-found: error
