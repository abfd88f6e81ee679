name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      # The checks create network namespaces and mount file systems, and need a process that reaps orphans.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The rotation starts with the checks that the latest 20 commits changed.
          fetch-depth: 21
      - name: Install the tools that the setup needs
        run: |
          apt-get update -q
          apt-get install -q -y --no-install-recommends bzip2 ca-certificates curl zstd
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The tests install Kubo with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Identify the toolchain
        id: toolchain
        run: echo "id=$(swift --version 2>&1 | sha256sum | cut -c 1-16)" >> "$GITHUB_OUTPUT"
      # A checkout gives the project's sources new times, so only the dependencies are reused from the build.
      - uses: actions/cache@v4
        with:
          path: |
            .build
            Package.resolved
            ~/.cache/ingestd-tests
          key: >-
            dependencies-${{ runner.arch }}-${{ steps.toolchain.outputs.id }}-${{
            hashFiles('dependency-versions.txt', 'Package.swift', 'Scripts/build-debug', 'Scripts/swift-precompiled') }}
      - run: .ci/run
