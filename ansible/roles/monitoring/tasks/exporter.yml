---
# site.yml runs this before the role bramble, so that the first backup finds the textfile collector's folder.

- name: Inspect the host unless the preflight has
  ansible.builtin.include_tasks: look.yml
  when: monitoring_state is not defined

- name: Install node_exporter
  ansible.builtin.include_tasks: install.yml
  vars:
    monitoring_part: exporter

- name: Configure and start node_exporter
  when: monitoring_found.exporter != 'owner' and not ansible_check_mode
  block:
    # Does nothing if the owner has added other flags.
    - name: Set node_exporter's port
      ansible.builtin.replace:
        path: /etc/default/prometheus-node-exporter
        regexp: ^ARGS="(?:--web\.listen-address=:\d+)?"$
        replace: ARGS="{{ '' if monitoring_exporter_port | int == 9100 else '--web.listen-address=:' ~ monitoring_exporter_port | int }}"
      register: monitoring_exporter_settings
      when: monitoring_found.exporter != 'inherited' or monitoring_exporter_port | int != 9100

    - name: Start node_exporter
      ansible.builtin.systemd:
        name: prometheus-node-exporter
        state: "{{ 'restarted' if monitoring_exporter_settings.changed else 'started' }}"
        enabled: true

- name: Warn of an owner's node_exporter that is off
  ansible.builtin.include_tasks: warn.yml
  vars:
    monitoring_warning: >-
      Your own node_exporter on {{ inventory_hostname }} is disabled, or does not listen on port {{ monitoring_exporter_port }}.
      Without it, no alert reports that node's free space, temperature, clock or backups. Run
      sudo systemctl enable --now prometheus-node-exporter there, or set monitoring_exporter_port to the port that it uses.
  when: monitoring_state.is_exporter_off
