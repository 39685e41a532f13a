---
galaxy_info:
  author: The bramble authors
  description: The bramble server, agent, gateway and backups, and the membership of the cluster
  license: MIT
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
