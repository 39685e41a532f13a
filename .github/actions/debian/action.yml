name: Prepare the Debian container
description: Lets git read the checkout, fetches the package lists and installs micromamba, Python and Go.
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
    # Debian 12's Python and Go are too old. Only python3 is linked, so that the other programs stay Debian's.
    - run: |
        micromamba create --yes --quiet --prefix /opt/python --channel conda-forge "python=$(cat .python-version)"
        ln -s /opt/python/bin/python3 /usr/local/bin
      shell: bash
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false
