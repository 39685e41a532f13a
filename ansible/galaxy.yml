---
namespace: bramble
name: cluster
version: 0.17.0
readme: ../docs/operations/ansible-collection.md
authors: [The bramble authors]
description: Deploys and operates bramble, a lock, log and key-value service for Raspberry Pi clusters
license: [MIT]
# There is no public repository yet, but the schema requires the key.
repository: ""
tags: [database, infrastructure, linux, monitoring]
# In a checkout, this folder also holds the operator's inventory and secrets.
build_ignore:
  - keys
  - backups
  - household*
  - monitoring
  - group_vars
  - host_vars
  - inventory
  - inventory.y*ml
  - hosts*
  - ansible.cfg
  - .*
  - "*.ini"
  - "*.key"
  - "*.pem"
  - "*.token"
  - "*.password"
  - "*tokens.json"
  - "*.backup"
  - "*.tar.gz"
