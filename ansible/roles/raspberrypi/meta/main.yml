---
galaxy_info:
  author: The bramble authors
  description: Settings for a Raspberry Pi; does nothing on other machines
  license: MIT
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
