---
# Sets the fact `bramble_damaged`: the members that have unrepaired damage. Changes nothing, so it also runs in check mode.

- name: Look for unrepaired damage
  ansible.builtin.command:
    argv: [python3, "-", "{{ bramble_id }}"]
    stdin: "{{ lookup('ansible.builtin.file', 'damage.py') }}"
  # The node's own configuration lists the members, which also works if the play is limited to this node.
  environment:
    BRAMBLE_SERVERS: "{{ bramble_found.agent.agents | default([]) | map('regex_replace', ':.*', ':' ~ bramble_port | int) | join(',') }}"
    BRAMBLE_KEY_FILE: /etc/bramble/client.key
  check_mode: false
  register: bramble_damage
  changed_when: false

- name: Note the damaged members
  ansible.builtin.set_fact:
    bramble_damaged: "{{ bramble_damage.stdout | from_json }}"
