# Runs .ci/run for each push and pull request. The other workflows call it for a release, and for a long suite.
# It gets no secrets, because a pull request can change every script that it runs.
name: Test

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
    inputs:
      suite:
        description: A long suite to run in place of .ci/run
        type: string

permissions:
  contents: read

jobs:
  test:
    concurrency:
      group: test-${{ github.workflow }}-${{ github.ref }}-${{ inputs.suite }}
      cancel-in-progress: ${{ github.event_name == 'pull_request' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: rust:1.100-bookworm
      # Mounts need the privileges, and Podman the host's cgroups. The stores are in /dev/shm, whose default has only
      # 64 MB and forbids programs.
      options: --privileged --init --cgroupns=host --tmpfs /dev/shm:exec,size=75%,mode=1777
      volumes:
        # For new loop devices.
        - /dev:/dev
        # Outside the overlay file system.
        - /tmp
        - /var/lib/containers
        # A step can delete the host's files only through a mount.
        - /usr/local/lib/android:/unused/android
        - /usr/local/.ghcup:/unused/haskell
        - /usr/share/dotnet:/unused/dotnet
        - /usr/share/swift:/unused/swift
    env:
      SUITE: ${{ inputs.suite }}
    steps:
      # Only 14 GB are promised. The builds take 8, and the image and the clients come on top.
      - name: Free disk space
        if: runner.environment == 'github-hosted'
        run: find /unused -mindepth 2 -delete && df -h . /dev/shm
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
          # Some tests take earlier releases from the history.
          fetch-depth: 0
      # The checkout belongs to the host's user.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 26
      - run: rustup component add clippy rustfmt
      - name: Pull the image with Rust, which the suite does not do itself
        if: inputs.suite == 'image'
        run: |
          tests/run --install --long image
          podman pull "$(sed -n 's/^FROM \(.*\) AS build$/\1/p' deploy/Containerfile)"
      - if: ${{ !inputs.suite }}
        run: .ci/run
      - if: inputs.suite
        run: tests/run --long "$SUITE"
      - if: always()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: logs-${{ inputs.suite || 'ci' }}-${{ github.run_attempt }}
          path: |
            target/test-logs
            target/test-times.json
            target/long
          if-no-files-found: ignore
          retention-days: 14
