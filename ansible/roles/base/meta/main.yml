---
galaxy_info:
  author: The bramble authors
  description: Time synchronization and journal limits for every host
  license: MIT
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
