---
# Like units-call.yml, but shows the result's messages, and stops the play at a problem.

- name: Perform the request
  ansible.builtin.import_tasks: units-call.yml

- name: Report on the addresses, services and workers
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  vars:
    bramble_lines: "{{ bramble_result.messages }}"
  failed_when: bramble_result.must_stop
  when: bramble_result.messages | default([]) | length > 0
