# Runs one tier of the tests through .ci/run, for the other workflows.
name: Tier

on:
  workflow_call:
    inputs:
      tier:
        description: ci or long
        required: true
        type: string
      shard:
        description: the part of the tier to run
        default: 1/1
        type: string

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    # The system tests need root on Debian, and create namespaces, mounts and containers.
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size 2g
      # The storage tests need a disk's file system instead of the container's overlay.
      volumes: [/tmp]
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          # The compatibility tests take the previous release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: .ci/run "$TIER" --shard "$SHARD"
        env:
          TIER: ${{ inputs.tier }}
          SHARD: ${{ inputs.shard }}
