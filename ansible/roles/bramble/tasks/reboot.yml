---
# Reboots this node, and waits until the cluster is healthy again. Runs on one node at a time.

- name: Check that the cluster can lose this node
  ansible.builtin.include_tasks: "{{ 'others.yml' if bramble_nodes | length > 2 else 'ready.yml' }}"
  vars:
    bramble_advice: "{{ inventory_hostname }} was not rebooted. Fix the cluster, then run the playbook again."

# Saves may have begun to fail while the other nodes rebooted.
- name: Check that the node's units may stop
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: check, all: true }
  when: bramble_found.units

- name: Record the state of the services
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: record }
  when: bramble_found.units and not ansible_check_mode

# An upgrade can stall the disk and restart services, so the leadership moves before it as well as before the reboot.
- name: Upgrade the operating system
  when: reboot_upgrade | bool
  block:
    - name: Move the leadership away before the upgrade
      ansible.builtin.include_tasks: step-down.yml

    - name: Upgrade all packages
      ansible.builtin.include_role:
        name: base
        tasks_from: apt
      vars:
        base_apt:
          purpose: upgrade all packages
          upgrade: dist
          cache_valid_time: 0

- name: Move the node's services to nodes that are done, or prepare their standbys
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: prepare, rows: "{{ bramble_result.rows | default({}) }}" }
  when: bramble_found.units and not ansible_check_mode

# The steps above may have taken minutes.
- name: Check again that the cluster can lose this node
  ansible.builtin.include_tasks: others.yml
  when: bramble_nodes | length > 2 and (reboot_upgrade | bool or bramble_found.units)

- name: Move the leadership away
  ansible.builtin.include_tasks: step-down.yml

- name: Reboot and explain a failure
  vars:
    bramble_advice: The remaining nodes were not rebooted. Fix this one, then continue with -e reboot_nodes=NAME,NAME.
  block:
    - name: Reboot the node
      ansible.builtin.reboot:
        reboot_timeout: "{{ reboot_timeout | int }}"
        connect_timeout: 20
  rescue:
    - name: Explain the failed reboot
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }} did not come back: {{ ansible_failed_result.msg | default('') }}.
          Check its power, its boot disk, and whether DHCP gave it another address. {{ bramble_advice }}

- name: Wait until the cluster is healthy
  ansible.builtin.include_tasks: ready.yml
  vars:
    bramble_advice: The remaining nodes were not rebooted. Fix this one, then continue with -e reboot_nodes=NAME,NAME.

- name: Wait for the services
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: restart, rows: "{{ bramble_result.rows | default({}) }}" }
  when: bramble_found.units and not ansible_check_mode
