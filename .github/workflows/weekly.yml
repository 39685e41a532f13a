# Runs the weekly tier each Sunday, in shards, because a job may take only six hours.
name: Weekly

on:
  schedule:
    - cron: "23 4 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  weekly:
    strategy:
      fail-fast: false
      matrix:
        shard: [1/3, 2/3, 3/3]
    uses: ./.github/workflows/tier.yml
    with:
      tier: weekly
      shard: ${{ matrix.shard }}
