# Tests, builds and publishes a release. deploy/README.md lists what the repository must have set.
# Started by hand, it does everything but publish.
# The jobs run in Debian 12, whose packages the scripts install. Podman needs the privileges and the host's cgroups.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: release-${{ github.ref }}

env:
  IMAGE: ${{ vars.IMAGE }}

jobs:
  check:
    runs-on: ubuntu-24.04
    container:
      image: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - if: github.ref_type == 'tag'
        run: deploy/release version "$GITHUB_REF_NAME"
      - run: deploy/release advisories
      - run: deploy/release chart
      - run: deploy/release manual
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: dist-chart-and-manual
          path: target/dist
          if-no-files-found: error

  test:
    needs: check
    uses: ./.github/workflows/test.yml

  # What CI leaves out for time, the promises to users of earlier releases, and the image that users build themselves.
  long:
    needs: check
    strategy:
      matrix:
        suite: [slow, rustdoc, api, rolling, image]
    uses: ./.github/workflows/test.yml
    with:
      suite: ${{ matrix.suite }}

  build:
    needs: check
    strategy:
      matrix:
        architecture: [amd64, arm64]
    runs-on: ubuntu-24.04
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host
      # A step can delete the host's files only through a mount.
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/local/.ghcup:/unused/haskell
        - /usr/share/dotnet:/unused/dotnet
        - /usr/share/swift:/unused/swift
    steps:
      - name: Free disk space
        if: runner.environment == 'github-hosted'
        run: find /unused -mindepth 2 -delete && df -h .
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - run: deploy/release packages ${{ matrix.architecture }}
      - run: deploy/release images ${{ matrix.architecture }}
      - run: deploy/release wheels ${{ matrix.architecture }}
      - run: deploy/release dependencies ${{ matrix.architecture }}
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: dist-${{ matrix.architecture }}
          path: target/dist
          if-no-files-found: error

  try:
    needs: build
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host
      # For Podman's storage, outside the overlay file system.
      volumes: ["/tmp"]
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: dist-*
          path: target/dist
          merge-multiple: true
      - run: deploy/release checksums
      - run: deploy/release try ${{ matrix.architecture }}

  publish:
    needs: [test, long, try]
    if: github.event_name == 'push'
    permissions:
      contents: write
    runs-on: ubuntu-24.04
    container:
      image: rust:1.100-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: dist-*
          path: target/dist
          merge-multiple: true
      - run: deploy/release checksums
      - run: deploy/release publish
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
