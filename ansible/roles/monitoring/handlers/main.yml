---
# In check mode, the services may not be installed yet.
- name: Reload Prometheus
  ansible.builtin.systemd:
    name: prometheus
    state: reloaded
  when: not ansible_check_mode

# A Grafana that its owner has stopped stays stopped.
- name: Restart Grafana # noqa: command-instead-of-module
  ansible.builtin.command:
    cmd: systemctl try-restart grafana-server
  changed_when: true

- name: Restart the agent # noqa: command-instead-of-module
  ansible.builtin.command:
    cmd: systemctl try-restart bramble-agent
  changed_when: true
