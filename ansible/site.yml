---
# Makes the cluster match the inventory, and changes nothing where it already does. Run it again after each change to
# the inventory: new nodes join, and removed nodes leave.
#
#   ansible-playbook site.yml [--check]

- name: Check the inventory
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Check that the inventory has nodes
      ansible.builtin.assert:
        that: groups['bramble'] | default([]) | length > 0
        fail_msg: >-
          The inventory ({{ ansible_inventory_sources | join(', ') }}) has no hosts in the group bramble. If Ansible printed a
          warning above, the file is missing or has a syntax error. inventory.example shows the format.
        quiet: true

- name: Check all hosts before anything changes
  hosts: bramble:monitoring
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check the nodes
      ansible.builtin.include_role:
        name: bramble
        tasks_from: preflight
      when: inventory_hostname in groups['bramble']

    - name: Guard the services
      ansible.builtin.include_role:
        name: bramble
        tasks_from: guard-site
      when: bramble_found.unsaved | default(false)

    - name: Check the monitoring
      ansible.builtin.include_role:
        name: monitoring
        tasks_from: preflight

- name: Set up the operating system
  hosts: bramble:monitoring
  become: true
  any_errors_fatal: true
  gather_facts: false
  roles:
    - base
    - raspberrypi
  tasks:
    - name: Set up node_exporter
      ansible.builtin.include_role:
        name: monitoring
        tasks_from: exporter

- name: Set up the cluster
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  vars:
    bramble_reports_last: true
  roles:
    - bramble
  tasks:
    - name: Check the power supply of a Raspberry Pi
      ansible.builtin.include_role:
        name: raspberrypi
        tasks_from: power
      when: raspberrypi_model.stdout is search('Raspberry Pi')

- name: Set up the monitoring
  hosts: bramble:monitoring
  become: true
  gather_facts: false
  roles:
    - monitoring

- name: Report the services
  hosts: bramble
  become: true
  gather_facts: false
  tasks:
    - name: Report the services
      ansible.builtin.include_role:
        name: bramble
        tasks_from: services-report
      when: bramble_plan.turns is defined

- name: Show the next steps
  hosts: bramble:monitoring
  become: true
  gather_facts: false
  tasks:
    # This comes last, so that a failed backup holds nothing else up. A failed copy is only a warning; tasks/backup.yml says why.
    - name: Fail if the node could not take a backup
      ansible.builtin.fail:
        msg: "The cluster is set up, but the backup on {{ inventory_hostname }} failed. {{ bramble_first_backup.stdout }}"
      when: bramble_first_backup.rc | default(0) == 1 and not bramble_recovers | default(false)

    - name: Show the next steps unless a host has failed
      ansible.builtin.include_role:
        name: bramble
        tasks_from: next-steps
      when:
        - not ansible_check_mode and not bramble_site_is_imported | default(false)
        - ansible_play_hosts | length == ansible_play_hosts_all | length
        - inventory_hostname == groups['bramble'] | first

    - name: Name what is left to do
      ansible.builtin.include_role:
        name: bramble
        tasks_from: left-to-do
      when: (bramble_missing_lines | default([]) + bramble_key_lines | default([])) | length > 0
