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
    # Debian 12's Python and Go are too old. Only these two are linked, so that the other programs stay Debian's.
    - run: |
        micromamba create --yes --quiet --prefix /opt/languages --channel conda-forge "python=$(cat .python-version)" go-nocgo=1.27
        ln -s /opt/languages/bin/python3 /opt/languages/bin/go /usr/local/bin
      shell: bash
