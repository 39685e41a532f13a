name: Prepare the Debian container
description: Lets git read the checkout, fetches the package lists and installs micromamba.
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, and the container runs as root.
    - run: git config --system --add safe.directory '*'
      shell: bash
    - run: apt-get update
      shell: bash
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
        generate-run-shell: false
