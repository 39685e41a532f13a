# Runs all test tiers each night.
name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    # The system tests need root on Debian, and create namespaces, mounts and containers.
    container:
      image: node:24-bookworm
      options: --privileged --init --shm-size 2g
      # The storage tests need a disk's file system instead of the container's overlay.
      volumes: [/tmp]
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility tests take the earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/debian
      - name: Install the tools, and run the quick and CI tiers
        run: .ci/run
      - name: Run the long tier
        if: ${{ !cancelled() }}
        run: npm run test:long
