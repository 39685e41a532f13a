---
- name: Remove the backup timer
  ansible.builtin.include_tasks: backup-remove.yml

# The package stops its services, clears injected faults, and deletes the configuration, the keys and the data.
- name: Purge the package
  ansible.builtin.apt:
    name: bramble
    state: absent
    purge: true

- name: Remove the service users
  ansible.builtin.user:
    name: "{{ item }}"
    state: absent
  loop: [bramble, bramble-agent, bramble-gateway]

# A backup folder that the owner chose stays.
- name: Remove the cached packages, old data and local backups
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: ["{{ bramble_cache }}", /var/lib/bramble-before-restore, /var/backups/bramble]

- name: Close the firewall
  ansible.builtin.include_role:
    name: base
    tasks_from: firewall
  vars:
    base_firewall: { profile: bramble, ports: [] }
