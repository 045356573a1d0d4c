name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/ci.yml
  packages:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100.1 && rustup default 1.100.1
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: pipx install maturin
      - run: python3 packaging/build.py
      - run: packaging/test dist
      - name: Find the archive of the tag's version
        id: archive
        run: |
          path=$(ls dist/sibcheck-"${GITHUB_REF_NAME#v}"-*.tar.gz)
          echo "path=$path" >>"$GITHUB_OUTPUT"
      - uses: ./
        with:
          archive: ${{ steps.archive.outputs.path }}
      - run: sibcheck replay corpora
      - name: Keep one copy of what every platform builds
        if: matrix.runner != 'ubuntu-24.04'
        run: rm dist/*-npm.tgz* dist/registry/sibcheck-[0-9]*
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: dist
  draft:
    needs: [test, packages]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install 1.100.1 && rustup default 1.100.1
      - uses: actions/download-artifact@v8
        with:
          path: dist
          merge-multiple: true
      - run: python3 packaging/build.py --join
      - run: gh release create "$GITHUB_REF_NAME" --draft --prerelease="$PRERELEASE" --generate-notes dist/{,registry/}sibcheck-*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
