---
# Performs a rolling upgrade. Stops at the first node that does not become ready, and reports why. rollback.yml undoes it.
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

    - name: Check that the cluster is healthy
      ansible.builtin.include_role:
        name: bramble
        tasks_from: ready
      run_once: true

    - name: Guard the services
      ansible.builtin.include_role:
        name: bramble
        tasks_from: guard
      vars:
        bramble_target: "{{ bramble_package_version }}"
      when: bramble_found.build != bramble_build

- name: Upgrade one node at a time
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Upgrade the node
      ansible.builtin.include_role:
        name: bramble
        tasks_from: upgrade
