# Tests, builds and publishes a release. deploy/README.md lists what the repository must have set.
# The jobs run in Debian 12, whose packages the scripts install. Podman and the tests' mounts need the privileges.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

concurrency: release-${{ github.ref }}

env:
  IMAGE: ${{ vars.IMAGE }}

jobs:
  check:
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - run: deploy/release version "$GITHUB_REF_NAME"
      - run: deploy/release advisories
      - run: deploy/release chart
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: chart
          path: target/dist
          if-no-files-found: error

  test:
    needs: check
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
      # For new loop devices, and for temporary files outside the overlay file system.
      volumes: ["/dev:/dev", "/tmp"]
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 20
      - run: rustup component add clippy rustfmt
      - run: .ci/run

  build:
    needs: check
    strategy:
      matrix:
        architecture: [amd64, arm64]
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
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
          name: ${{ matrix.architecture }}
          path: target/dist
          if-no-files-found: error

  publish:
    needs: [test, build]
    permissions:
      contents: write
    runs-on: ubuntu-24.04
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          path: target/dist
          merge-multiple: true
      - run: deploy/release checksums
      - run: deploy/release publish
        env:
          REGISTRY_USER: ${{ vars.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
