# Runs the long suites, each on a runner of its own, once a week or on request. A suite that cannot run there fails.
name: Long suites

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
    inputs:
      suites:
        description: The suites, separated by blanks; by default those of `tests/run --long`
        type: string

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - id: list
        shell: python
        env:
          PYTHONPATH: tests
          CHOSEN: ${{ inputs.suites }}
        run: |
          import json
          import os

          from runner.long_suites import USUAL_SUITES

          with open(os.environ["GITHUB_OUTPUT"], "a") as output:
              print(f"suites={json.dumps(os.environ.get('CHOSEN', '').split() or USUAL_SUITES)}", file=output)

  suite:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    uses: ./.github/workflows/test.yml
    with:
      suite: ${{ matrix.suite }}
