---
# The guard of the role's main tasks, which restart all units only for another key or other servers.

- name: Check the units that the inventory would restart
  ansible.builtin.include_tasks: guard.yml
  vars:
    bramble_stops_all: >-
      {{ bramble_found.client.servers | default([]) | sort != bramble_servers.split(',') | sort
         or bramble_found.key != lookup('ansible.builtin.file', bramble_keys_path ~ '/cluster.key', rstrip=false) | hash('sha256') }}
