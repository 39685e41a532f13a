name: Hardware report
description: You ran bramble on real Raspberry Pis. Version 1.0 waits for such a run, so successes count too.
body:
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `bramble version`.
    validations:
      required: true
  - type: textarea
    id: cluster
    attributes:
      label: Cluster
      description: The boards, their memory, disks, power supplies, network and operating system.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: What did you run, for how long, and what failed?
    validations:
      required: true
  - type: textarea
    id: diagnostics
    attributes:
      label: Diagnostics
      description: The output of `sudo bramble doctor` on one node.
      render: text
