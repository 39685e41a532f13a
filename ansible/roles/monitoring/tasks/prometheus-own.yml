---
# Manages the whole of a Prometheus that site.yml installed.

- name: Install Prometheus
  ansible.builtin.include_tasks: install.yml
  vars:
    monitoring_part: prometheus

# Without the package, check mode ends here, because the folders do not exist yet.
- name: Configure and start Prometheus
  when: not ansible_check_mode or 'prometheus' in monitoring_state.packages
  block:
    - name: Create the folders for rules and targets
      ansible.builtin.file:
        path: "/etc/prometheus/{{ item }}"
        state: directory
        owner: root
        group: root
        mode: "0755"
      loop: [rules, targets]

    - name: List the targets
      ansible.builtin.include_tasks: targets.yml
      vars:
        monitoring_targets_folder: /etc/prometheus/targets

    - name: Copy the alert rules
      ansible.builtin.copy:
        src: "{{ monitoring_files_path }}/prometheus/rules/bramble.yml"
        dest: /etc/prometheus/rules/bramble.yml
        owner: root
        group: root
        mode: "0644"
        validate: promtool check rules %s
      register: monitoring_rules

    - name: Install or remove the heartbeat's rule
      ansible.builtin.include_tasks: heartbeat.yml

    - name: Write Prometheus's configuration
      ansible.builtin.copy:
        content: |
          {{ lookup('ansible.builtin.file', monitoring_files_path ~ '/prometheus/prometheus.yml') }}
          {% if 'alertmanager' in monitoring_wanted %}

            # The rules report failing notifications from these counters.
            - job_name: bramble-alertmanager
              scrape_interval: 15s
              static_configs:
                - targets: ["127.0.0.1:{{ monitoring_alertmanager_port | int }}"]
              metric_relabel_configs:
                - {source_labels: [__name__], regex: alertmanager_notification_requests_.*, action: keep}

          alerting:
            alertmanagers:
              - static_configs:
                  - targets: ["127.0.0.1:{{ monitoring_alertmanager_port | int }}"]
          {% endif %}
        dest: /etc/prometheus/prometheus.yml
        owner: root
        group: root
        mode: "0644"
        validate: promtool check config --syntax-only %s
      register: monitoring_prometheus_config

    # Prometheus deletes whole blocks, which without a retention time grow to 31 days. A retention time would limit them too, but
    # would also delete history that still fits the size.
    - name: Set Prometheus's port and retention
      ansible.builtin.copy:
        content: |
          # Written by Ansible, role monitoring.
          ARGS="--storage.tsdb.retention.size={{ monitoring_retention_size }} --storage.tsdb.max-block-duration=3d {{
            '--web.listen-address=:' ~ monitoring_prometheus_port | int }}"
        dest: /etc/default/prometheus
        owner: root
        group: root
        mode: "0644"
      register: monitoring_prometheus_settings

    - name: Start Prometheus
      ansible.builtin.systemd:
        name: prometheus
        state: >-
          {{ 'restarted' if monitoring_prometheus_settings.changed
             else 'reloaded' if monitoring_rules.changed or monitoring_prometheus_config.changed
             or monitoring_heartbeat_added.changed or monitoring_heartbeat_removed.changed else 'started' }}
        enabled: true
