---
# One step of the demonstration. `bramble_fault` has the fault, its target and the expected result.

- name: Announce the fault
  ansible.builtin.pause:
    prompt: "{{ bramble_fault.expect }} Press Enter to see it"

- name: Find the leader
  ansible.builtin.command:
    cmd: bramble status --json
  environment: "{{ bramble_client }}"
  register: bramble_before
  changed_when: false

- name: Inject the fault for at most 30 seconds
  ansible.builtin.command:
    cmd: "bramble fault add {{ bramble_fault.fault }} --node {{ bramble_target }} --ttl 30s"
  environment: "{{ bramble_client }}"
  register: bramble_injected
  changed_when: false
  vars:
    bramble_leader: "{{ (bramble_before.stdout | from_json).leader }}"
    bramble_target: >-
      {{ bramble_leader if bramble_fault.where == 'the leader' else bramble_ids | difference([bramble_leader]) | sort | first }}

- name: Write a key during the fault
  ansible.builtin.command:
    cmd: "bramble kv put demonstration '{{ bramble_fault.fault }}' --timeout 30s"
  environment: "{{ bramble_client }}"
  register: bramble_write
  changed_when: false

- name: Read the status during the fault
  ansible.builtin.command:
    cmd: bramble status
  environment: "{{ bramble_client }}"
  register: bramble_during
  changed_when: false

- name: Report the result
  ansible.builtin.debug:
    msg: >-
      {{ bramble_injected.stdout_lines
         + ['A write during the fault was acknowledged; the command took ' ~ bramble_write.delta ~ '.']
         + bramble_during.stdout_lines }}

- name: Clear the fault
  ansible.builtin.command:
    cmd: bramble fault clear
  environment: "{{ bramble_client }}"
  changed_when: false

- name: Wait until the cluster is healthy
  ansible.builtin.include_tasks: ready.yml
