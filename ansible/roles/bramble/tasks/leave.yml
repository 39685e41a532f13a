---
# Removes this node from a cluster that continues without it.

- name: Read the node's member ID and its peers
  ansible.builtin.slurp:
    src: /etc/bramble/agent.json
  register: bramble_agent_file
  # An interrupted reset may have deleted the file already.
  failed_when: false

- name: Leave the cluster
  ansible.builtin.command:
    cmd: "bramble members remove {{ bramble_agent_found.node }}"
  vars:
    bramble_agent_found: "{{ bramble_agent_file.content | b64decode | from_json }}"
  environment:
    BRAMBLE_SERVERS: >-
      {{ bramble_agent_found.agents
         | map('regex_replace', ':.*', ':' ~ bramble_port | int) | join(',') }}
    BRAMBLE_KEY_FILE: /etc/bramble/client.key
  when: bramble_agent_file.content is defined
  throttle: 1
  changed_when: true
