---
# Makes the cluster what the inventory says, and changes nothing where it is so already. Run it again after
# each change of the inventory: new nodes join, and those that are gone from it leave.
#
#   ansible-playbook site.yml [--check]

- name: Look at all nodes before anything is changed
  hosts: bramble:monitoring
  become: true
  any_errors_fatal: true
  gather_subset: ["!all", network]
  tasks:
    - name: Refuse a part of the cluster
      ansible.builtin.assert:
        that: groups['bramble'] | difference(ansible_play_hosts_all) | length == 0
        fail_msg: "The cluster is set up as a whole: run this without --limit."
        quiet: true
      run_once: true

    - name: Check the nodes
      ansible.builtin.include_role:
        name: bramble
        tasks_from: preflight
      when: inventory_hostname in groups['bramble']

- name: Set up the machines
  hosts: bramble:monitoring
  become: true
  any_errors_fatal: true
  gather_facts: false
  roles:
    - base
    - raspberrypi
  tasks:
    - name: Let Prometheus see the machine
      ansible.builtin.include_role:
        name: monitoring
        tasks_from: exporter

- name: Set up the cluster
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  roles:
    - bramble
  tasks:
    - name: Look at the power supply of a Raspberry Pi
      ansible.builtin.include_role:
        name: raspberrypi
        tasks_from: power
      when: raspberrypi_model.stdout is search('Raspberry Pi')

- name: Watch it
  hosts: bramble:monitoring
  become: true
  gather_facts: false
  roles:
    - monitoring
