# Runs the weekly tier each Sunday.
name: Weekly

on:
  schedule:
    - cron: "23 4 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  weekly:
    uses: ./.github/workflows/tier.yml
    with:
      tier: weekly
