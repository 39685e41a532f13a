---
# Each Prometheus sends to the Alertmanager on its own host. The Alertmanagers gossip, so that only one of them notifies.

- name: Install Alertmanager
  ansible.builtin.include_tasks: install.yml
  vars:
    monitoring_part: alertmanager

- name: Configure and start Alertmanager
  when: not ansible_check_mode or 'alertmanager' in monitoring_state.packages
  block:
    - name: Configure the receivers
      ansible.builtin.template:
        src: alertmanager.yml.j2
        dest: /etc/prometheus/alertmanager.yml
        owner: root
        group: prometheus
        mode: "0640"
        validate: amtool check-config %s
      diff: false
      register: monitoring_alertmanager_config

    # It listens on all addresses for its peers, because it may start before the host has its own.
    - name: Set Alertmanager's addresses
      ansible.builtin.copy:
        content: |
          # Managed by bramble's Ansible roles.
          ARGS="--web.listen-address=127.0.0.1:{{ monitoring_alertmanager_port | int }} {{ monitoring_gossip }}"
        dest: /etc/default/prometheus-alertmanager
        owner: root
        group: root
        mode: "0644"
      register: monitoring_alertmanager_settings
      vars:
        monitoring_gossip_port: ":{{ monitoring_alertmanager_cluster_port | int }}"
        monitoring_gossip: >-
          --cluster.listen-address={% if monitoring_hosts | length > 1 %}0.0.0.0{{ monitoring_gossip_port }}
          --cluster.advertise-address={{ monitoring_address }}{{ monitoring_gossip_port }}{%
          for address in monitoring_host_addresses if address != monitoring_address %}
          --cluster.peer={{ address }}{{ monitoring_gossip_port }}{% endfor %}{% endif %}

    - name: Start Alertmanager
      ansible.builtin.systemd:
        name: prometheus-alertmanager
        state: "{{ 'restarted' if monitoring_alertmanager_config.changed or monitoring_alertmanager_settings.changed else 'started' }}"
        enabled: true
