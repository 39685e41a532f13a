---
# Performs a rolling upgrade, an unhealthy node first and the leader last. Restarts a node only while all others are healthy.
# Stops at the first node that does not become ready, and reports why. rollback.yml undoes it.
# A cluster of a release before the previous one must be stopped as a whole first, and cannot be rolled back.
#
#   ansible-playbook upgrade.yml [-e bramble_packages=FOLDER_OR_URL]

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
      vars:
        bramble_needs_package: true

    - name: Guard the services
      ansible.builtin.include_role:
        name: bramble
        tasks_from: guard
      when: bramble_found.build != bramble_build

- name: Prepare the cluster, or upgrade a stopped one
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Prepare the cluster, or upgrade a stopped one
      ansible.builtin.include_role:
        name: bramble
        tasks_from: upgrade-begin

- name: Upgrade one node at a time
  hosts: bramble_rolling:bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Upgrade the node, and explain a failure
      block:
        - name: Upgrade the node
          ansible.builtin.include_role:
            name: bramble
            tasks_from: upgrade
      rescue:
        - name: Name the rollback
          ansible.builtin.fail:
            msg: >-
              The upgrade has stopped at {{ inventory_hostname }}, for the reason above, and the remaining nodes were not upgraded.
              Fix the cause and run upgrade.yml again, or run rollback.yml to return the upgraded nodes to their previous package.

- name: Show the next step
  hosts: bramble
  become: true
  gather_facts: false
  tasks:
    - name: Remove the program that has checked the cluster
      ansible.builtin.include_role:
        name: bramble
        tasks_from: program-remove

    - name: Show the next step
      ansible.builtin.include_role:
        name: bramble
        tasks_from: upgrade-end
      when: not ansible_check_mode
