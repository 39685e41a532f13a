---
# A guided demonstration: injects faults, shows that the cluster continues, and lets it recover. Every fault expires by itself,
# even if this playbook is interrupted. At a terminal, it waits for Enter between the steps.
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

    - name: Inject one fault at a time
      ansible.builtin.include_role:
        name: bramble
        tasks_from: fault
      run_once: true
      when: not ansible_check_mode
      loop:
        - fault: partition
          where: a follower
          expect: A follower is partitioned. The others still have a quorum, so writes continue.
        - fault: partition
          where: the leader
          expect: The leader is partitioned. The others elect a new one; the old one steps down by itself.
        - fault: pause
          where: the leader
          expect: The leader stalls, as if its disk or kernel hung. Another server takes over.
        - fault: kill
          where: the leader
          expect: The leader is killed. Another server takes over, and systemd restarts the killed one.
      loop_control:
        loop_var: bramble_fault
        label: "{{ bramble_fault.fault }} on {{ bramble_fault.where }}"

    - name: Check linearizability under faults
      ansible.builtin.include_role:
        name: bramble
        tasks_from: verdict
      run_once: true
      when: not ansible_check_mode
