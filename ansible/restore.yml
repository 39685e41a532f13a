---
# Rebuilds the whole cluster from a backup, on reflashed nodes or in place of the current data.
#
#   ansible-playbook restore.yml -e restore_from=FILE                          a file on this machine
#   ansible-playbook restore.yml -e restore_from=FILE -e restore_from_node=pi2   a file on a node

# site.yml checks this too, but by then all servers except one are stopped.
- name: Check the monitoring before anything changes
  hosts: bramble:monitoring
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check the monitoring
      ansible.builtin.include_role:
        name: monitoring
        tasks_from: preflight

- name: Check all nodes before anything changes
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check the options
      ansible.builtin.assert:
        that: restore_from | default('', true) != '' and restore_from_node | default(inventory_hostname, true) in groups['bramble']
        fail_msg: Name the backup with -e restore_from=FILE. If the file is on a node, add -e restore_from_node=NAME with its inventory name.
        quiet: true
      run_once: true

    - name: Check the nodes
      ansible.builtin.include_role:
        name: bramble
        tasks_from: preflight
      vars:
        bramble_replaces_data: true

    - name: Look for the backup on its node
      ansible.builtin.stat:
        path: "{{ restore_from }}"
        follow: true
        get_checksum: false
      register: restore_file
      when: inventory_hostname == restore_from_node | default('')

    - name: Check that the backup exists
      ansible.builtin.assert:
        that: >-
          (hostvars[restore_from_node].restore_file.stat.isreg | default(false) if restore_from_node | default('')
          else restore_from | expanduser | realpath is file)
        fail_msg: "{{ restore_from }} is not a file on {{ restore_from_node | default('this machine', true) }}."
        quiet: true
      run_once: true

    - name: Confirm before replacing data
      when: groups['bramble'] | map('extract', hostvars, 'bramble_found') | selectattr('begun') | list | length > 0
      run_once: true
      block:
        - name: Ask for confirmation
          ansible.builtin.pause:
            prompt: >-
              This stops the cluster and replaces its data with {{ restore_from }}. Later writes are lost, and all locks are released.
              Type yes to continue
          register: restore_answer
          when: restore_confirmed is not defined

        - name: Stop unless confirmed
          ansible.builtin.assert:
            that: restore_confirmed | default(restore_answer.user_input | default('no', true)) | string | trim | lower in ['yes', 'true']
            fail_msg: Nothing was changed. Without a terminal, add -e restore_confirmed=yes.
            quiet: true

- name: Restore the backup on one node
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Restore the backup
      ansible.builtin.include_role:
        name: bramble
        tasks_from: restore
      when: not ansible_check_mode

- name: Add the other nodes and set up the rest
  ansible.builtin.import_playbook: site.yml
  vars:
    bramble_site_is_imported: true
