---
# A guided demonstration: injects six faults under a light workload, says what to watch in Grafana, and ends with a verdict.
# Each fault lasts until Enter, for at most five minutes, or for 30 seconds without a terminal. It expires even if you interrupt.
#
#   ansible-playbook faults.yml

- name: Demonstrate faults
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check that the cluster can lose a node
      ansible.builtin.assert:
        that: groups['bramble'] | length > 2
        fail_msg: This needs three nodes or more. With fewer, one failure stops the whole cluster.
        quiet: true
      run_once: true

    - name: Check the nodes
      ansible.builtin.include_role:
        name: bramble
        tasks_from: preflight

    - name: Check that the cluster is healthy
      ansible.builtin.include_role:
        name: bramble
        tasks_from: ready
      run_once: true

    - name: Run the demonstration
      ansible.builtin.include_role:
        name: bramble
        tasks_from: demonstration
      when: not ansible_check_mode
