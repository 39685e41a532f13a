---
- name: Remove the backup timer
  ansible.builtin.include_tasks: backup-remove.yml

# The package stops its services, clears injected faults, and deletes the configuration, the keys and the data.
- name: Purge the package
  ansible.builtin.include_role:
    name: base
    tasks_from: apt
  vars:
    base_apt:
      purpose: purge bramble
      name: bramble
      purge: true

- name: List the node's users
  ansible.builtin.getent:
    database: passwd

# A login user may have one of these names. System users have IDs below 1000.
- name: Remove the service users
  ansible.builtin.user:
    name: "{{ item }}"
    state: absent
  loop: [bramble, bramble-agent, bramble-gateway, bramble-address, bramble-service]
  when: item in ansible_facts.getent_passwd and ansible_facts.getent_passwd[item][1] | int < 1000

# A backup folder that the owner chose stays.
- name: Remove the caches, the gateway's drop-ins, old data and local backups
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop:
    - "{{ bramble_cache }}"
    - "{{ bramble_trial }}"
    - /etc/systemd/system/bramble-gateway.service.d
    - /var/lib/bramble-before-restore
    - /var/backups/bramble
    # Client commands cache compiled code in the home folder.
    - ~root/.cache/bramble
    - "~{{ ansible_user | default('root') }}/.cache/bramble"

- name: Close the firewall
  ansible.builtin.include_role:
    name: base
    tasks_from: firewall
  vars:
    base_firewall: { profile: bramble, ports: [] }
