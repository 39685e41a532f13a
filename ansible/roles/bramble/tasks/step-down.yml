---
- name: Transfer the leadership if this node has it
  ansible.builtin.shell: # noqa: risky-shell-pipe
    cmd: |
      # At exit code 1, the command still prints the status.
      status=$(bramble status --json)
      test -n "$status" || exit
      leader=$(echo "$status" | python3 -c 'import json, sys; print(json.load(sys.stdin)["leader"])')
      test "$leader" != {{ bramble_id | quote }} || { bramble transfer-leader && echo transferred; }
  environment: "{{ bramble_client }}"
  register: bramble_transfer
  changed_when: bramble_transfer.stdout != ''
  until: bramble_transfer.rc == 0
  retries: 5
  delay: 2
  # An unhealthy node may be unable to reach the others. If it leads, it hands over when it stops.
  when:
    - bramble_nodes | length > 1 and not ansible_check_mode
    - bramble_id not in (bramble_others.stdout | default('{}') | from_json).unhealthy | default([])
