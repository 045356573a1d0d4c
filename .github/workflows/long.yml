name: Long searches
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed; by default a fresh one
      size:
        description: The size, in percent of a full search; by default that of each slice
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      slices: ${{ steps.list.outputs.slices }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        shell: bash
        run: |
          # The slice arm needs Debian's packages.
          slices=$(.ci/long --list | grep -vx arm | jq --raw-input --null-input --compact-output '[inputs]')
          echo "slices=$slices" >>"$GITHUB_OUTPUT"
  search:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        slice: ${{ fromJSON(needs.list.outputs.slices) }}
    runs-on: ubuntu-24.04
    env:
      CARGO_INCREMENTAL: 0
      SIBCHECK_SEED: ${{ inputs.seed }}
      SIBCHECK_SIZE: ${{ inputs.size }}
      SLICE: ${{ matrix.slice }}
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100.1 && rustup default 1.100.1
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Allow user namespaces
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.slice == 'server-bugs'
        uses: mamba-org/setup-micromamba@v3
      - run: .ci/long --build "$SLICE"
        timeout-minutes: 30
      - run: .ci/long "$SLICE"
        timeout-minutes: ${{ inputs.size && 300 || 120 }}
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.slice }}
          path: |
            fuzz/artifacts
            target/long
            target/tmp
            !target/tmp/bare-python
