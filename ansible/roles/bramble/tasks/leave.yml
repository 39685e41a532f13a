---
# Removes this node from a cluster that continues without it.

- name: Inspect the node
  ansible.builtin.include_tasks: survey.yml

- name: Guard the services
  ansible.builtin.include_tasks: guard.yml

# A cloned SD card has the configuration of the original node, which must stay a member. Without a configuration, as after an
# interrupted reset, nothing happens here, and site.yml removes the member once it has left the inventory.
- name: Leave the cluster unless the member ID is another node's
  ansible.builtin.command:
    argv: [bramble, members, remove, "{{ bramble_found.agent.node }}"]
  environment:
    BRAMBLE_SERVERS: "{{ bramble_found.agent.agents | map('regex_replace', ':.*', ':' ~ bramble_port | int) | join(',') }}"
    BRAMBLE_KEY_FILE: /etc/bramble/client.key
  when:
    - bramble_found.agent.node is defined
    - bramble_found.agent.node not in bramble_staying_ids
    - bramble_found.agent.node == bramble_id or bramble_configured_address in bramble_own_addresses
  throttle: 1
  changed_when: true
  vars:
    # These nodes are not in the play, so this derives their IDs as bramble_wanted_id does.
    bramble_staying_ids: >-
      {% set ids = [] %}{% for host in bramble_nodes | difference(ansible_play_hosts_all) %}{%
      set _ = ids.append(hostvars[host].bramble_name | default('', true) | string | trim
      or (host if host is match('[0-9.]+$') else host.split('.')[0]) | lower | regex_replace('[._]', '-')) %}{% endfor %}{{ ids }}
