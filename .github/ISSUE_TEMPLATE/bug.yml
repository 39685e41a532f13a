name: Bug report
description: bramble does something other than what the manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, as SECURITY.md describes. Do not paste encryption keys or tokens here.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the commands or code that reproduce it, and the exact error message.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `bramble version`. Name each version if servers and clients differ.
    validations:
      required: true
  - type: dropdown
    id: installation
    attributes:
      label: Installation
      multiple: true
      options: [Checkout, Single binary, Debian package, Ansible, Docker Compose, Helm chart, npm package, Python package]
  - type: input
    id: system
    attributes:
      label: Hardware, disk and operating system
  - type: textarea
    id: diagnostics
    attributes:
      label: Diagnostics
      description: The output of `bramble status` and `bramble doctor`, and the servers' logs from that time.
      render: text
