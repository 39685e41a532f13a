---
# Upgrades a cluster whose servers are all stopped, and starts it. Runs on all nodes at once.

- name: Install the new version
  ansible.builtin.include_tasks: install.yml
  when: bramble_found.build != bramble_build

- name: Start the cluster
  when: not ansible_check_mode
  block:
    - name: Start the server, the agent and the gateway # noqa: command-instead-of-module
      ansible.builtin.shell:
        cmd: |
          systemctl restart --no-block bramble bramble-agent || exit
          if systemctl --quiet is-enabled bramble-gateway; then systemctl restart --no-block bramble-gateway; fi
      changed_when: true

    - name: Wait until all nodes are ready
      ansible.builtin.include_tasks: ready.yml

    - name: Start the addresses, services and workers # noqa: command-instead-of-module risky-shell-pipe
      ansible.builtin.shell:
        cmd: find /etc/systemd/system/*.wants -name 'bramble-*@*.service' -printf '%f\n' | xargs -r -d '\n' systemctl start --no-block
      changed_when: true

    - name: Inspect the node again
      ansible.builtin.include_tasks: survey.yml
