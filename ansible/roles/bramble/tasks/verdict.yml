---
# The kernel injects this scenario's faults, so it does not need bramble_fault_injection.
- name: Run clients during one-way partitions of the leader, and check their history
  ansible.builtin.command:
    cmd: "bramble chaos one-way-partition --duration {{ bramble_chaos | default('20s') }}"
  environment: "{{ bramble_client }}"
  register: bramble_verdict
  changed_when: false

- name: Report the verdict
  ansible.builtin.debug:
    msg: "{{ bramble_verdict.stdout_lines }}"
