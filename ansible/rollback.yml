---
# Undoes upgrade.yml, one node at a time: each node that has the latest build returns to its previous one.
# This is possible until the cluster version is raised.
#
#   ansible-playbook rollback.yml

- name: Check all nodes before anything changes
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check the nodes
      ansible.builtin.include_role:
        name: bramble
        tasks_from: preflight

    # An interrupted upgrade may have reached one node or none. The upgrade before it must stay.
    - name: Find the latest build
      ansible.builtin.set_fact:
        bramble_from: >-
          {{ bramble_all | map(attribute='next') | select | first
             | default((bramble_all | sort(attribute='since') | last).build) }}
      vars:
        bramble_all: "{{ groups['bramble'] | map('extract', hostvars, 'bramble_found') }}"

    - name: Check that the nodes can return to their previous packages
      ansible.builtin.include_role:
        name: bramble
        tasks_from: rollback-check

    - name: Put the nodes in order
      ansible.builtin.include_role:
        name: bramble
        tasks_from: order
      vars:
        bramble_targets: >-
          {{ groups['bramble'] | zip(groups['bramble'] | map('extract', hostvars, ['bramble_found', 'build']))
             | selectattr(1, 'in', [bramble_from, '']) | map('first') | list }}

- name: Roll back one node at a time
  hosts: bramble_rolling
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Roll back the node
      ansible.builtin.include_role:
        name: bramble
        tasks_from: rollback
