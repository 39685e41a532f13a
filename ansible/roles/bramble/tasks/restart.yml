---
# Restarts `bramble_node` and waits for it. A leader transfers its leadership when it is stopped.

- name: Record the state of the services
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: record }
  when: hostvars[bramble_node | default(inventory_hostname)].bramble_found.units | default(false)

- name: Check that the cluster can lose this node
  ansible.builtin.include_tasks: others.yml
  when: bramble_checks_others | default(false) and bramble_nodes | length > 2

# Waits for the stop, because the old agent could still report the node as ready. Does not wait for the start, because a
# server that cannot start would block systemctl. One command does both, so that an interruption cannot leave the node down.
- name: Restart the server and the agent # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: systemctl stop bramble bramble-agent && systemctl start --no-block bramble bramble-agent
  changed_when: true

- name: Restart the gateway # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: |
      systemctl --quiet is-active bramble-gateway || exit 0
      systemctl stop bramble-gateway
      systemctl start --no-block bramble-gateway
  changed_when: true

- name: Wait until the node is ready and the cluster is healthy
  ansible.builtin.include_tasks: ready.yml

- name: Restart the outdated units, and wait for the services
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: restart, rows: "{{ bramble_result.rows | default({}) }}" }
  when: hostvars[bramble_node | default(inventory_hostname)].bramble_found.units | default(false)
