# Runs .ci/run and, on Linux, macOS and Windows, the quick tier for each push. Once all have passed, it publishes a
# release for a version tag.
name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, windows-2025]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The tests read the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run lint
      - run: npm run types
      - if: runner.os != 'Windows'
        run: npm test
      - name: Test what needs no server
        if: runner.os == 'Windows'
        shell: bash
        run: |
          node bin/main.js version
          node bin/main.js key new cluster.key
          npx ava test/wire/*.test.ts test/node/resolve.test.ts test/client/server-names.test.ts

  ci:
    uses: ./.github/workflows/tier.yml
    with:
      tier: ci

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [test, ci]
    runs-on: ubuntu-24.04
    # The tests run the build with Debian 12's tools.
    container: node:26-bookworm
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
    env:
      BRAMBLE_IMAGE_REPOSITORY: ${{ vars.BRAMBLE_IMAGE_REPOSITORY }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: apt-get install -y --no-install-recommends ansible-core gh mmdebstrap python3-venv skopeo
      - run: npm ci
      - run: npm run release
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          printenv GH_TOKEN | skopeo login --username "$GITHUB_ACTOR" --password-stdin "${BRAMBLE_IMAGE_REPOSITORY%%/*}"
          npm run release:publish -- "$GITHUB_REF_NAME"
