---
# Reboots the nodes one at a time, an unhealthy one first and the leader last. Reboots a node only while all others are healthy.
#
#   ansible-playbook reboot.yml [-e reboot_upgrade=true] [-e reboot_nodes=pi2,pi3]

- name: Check all nodes before any reboot
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  vars:
    reboot_named: "{{ [reboot_nodes | default([])] | flatten | join(' ') | regex_findall('[A-Za-z0-9._:/-]+') }}"
  tasks:
    - name: Check the options
      ansible.builtin.assert:
        that: reboot_named | difference(groups['bramble']) | length == 0
        fail_msg: reboot_nodes has {{ reboot_named | difference(groups['bramble']) | join(', ') }}, which is not in the group bramble.
        quiet: true
      run_once: true

    - name: Check that the cluster can lose a node
      ansible.builtin.assert:
        that: groups['bramble'] | length > 2 or reboot_allow_outage | default(false) | bool
        fail_msg: A cluster of one or two nodes is unavailable during a reboot. To accept that, add -e reboot_allow_outage=true.
        quiet: true
      run_once: true

    - name: Check the nodes
      ansible.builtin.include_role:
        name: bramble
        tasks_from: preflight

    - name: Check the cluster, and put the nodes in order
      ansible.builtin.include_role:
        name: bramble
        tasks_from: first
      vars:
        bramble_targets: "{{ groups['bramble'] | select('in', reboot_named or groups['bramble']) | list }}"
        bramble_package_version: "{{ bramble_own_version }}"

    - name: Guard the services
      ansible.builtin.include_role:
        name: bramble
        tasks_from: guard
      when: reboot_named | length == 0 or inventory_hostname in reboot_named

- name: Reboot one node at a time
  hosts: bramble_rolling
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Reboot the node
      ansible.builtin.include_role:
        name: bramble
        tasks_from: reboot
      when: inventory_hostname in bramble_order

- name: Clean up
  hosts: bramble
  become: true
  gather_facts: false
  tasks:
    - name: Remove the program that has checked the cluster
      ansible.builtin.include_role:
        name: bramble
        tasks_from: program-remove
