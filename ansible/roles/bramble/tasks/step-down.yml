---
- name: Transfer the leadership if this node has it
  ansible.builtin.shell: # noqa: risky-shell-pipe
    cmd: |
      status=$(bramble status --json) || exit
      leader=$(echo "$status" | python3 -c 'import json, sys; print(json.load(sys.stdin)["leader"])')
      test "$leader" != {{ bramble_id | quote }} || { bramble transfer-leader && echo transferred; }
  environment: "{{ bramble_client }}"
  register: bramble_transfer
  changed_when: bramble_transfer.stdout != ''
  until: bramble_transfer.rc == 0
  retries: 5
  delay: 2
  when: bramble_nodes | length > 1 and not ansible_check_mode
