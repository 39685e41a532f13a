---
- name: Run the preflight checks unless the playbook already has
  ansible.builtin.include_tasks: preflight.yml
  when: monitoring_address is not defined

- name: Set up node_exporter unless the playbook already has
  ansible.builtin.include_tasks: exporter.yml
  when: monitoring_exporter_settings is not defined

- name: Open the firewall
  ansible.builtin.include_role:
    name: base
    tasks_from: firewall
  vars:
    base_firewall: "{{ monitoring_profile }}"
  loop:
    - profile: bramble-metrics
      peers: "{{ monitoring_host_addresses }}"
      # A Prometheus outside the inventory connects from the clients' network.
      clients: "{{ monitoring_other_prometheus != '' }}"
      address: "{{ monitoring_address }}"
      ports: >-
        {{ [monitoring_exporter_port | int ~ '/tcp']
           + ([monitoring_alertmanager_cluster_port | int ~ '/tcp', monitoring_alertmanager_cluster_port | int ~ '/udp']
              if monitoring_gossips else []) }}
    # A monitoring host outside the cluster also scrapes the agents.
    - profile: bramble-agent
      peers: "{{ monitoring_hosts | difference(monitoring_nodes) | map('extract', hostvars, 'monitoring_address') | list }}"
      ports: "{{ [monitoring_agent_port | int ~ '/tcp'] if monitoring_hosts | difference(monitoring_nodes) else [] }}"
    # The ports of the owner's own Prometheus and Grafana stay as they are.
    - profile: bramble-monitoring
      clients: true
      peers: "{{ monitoring_nodes | map('extract', hostvars, 'monitoring_address') | list }}"
      address: "{{ monitoring_address }}"
      ports: >-
        {{ monitoring_wanted | select('in', ['prometheus', 'grafana'])
           | reject('in', monitoring_found | dict2items | selectattr('value', 'eq', 'owner') | map(attribute='key') | list)
           | map('extract', monitoring_state.ports) | map('regex_replace', '$', '/tcp') | list }}
  loop_control:
    loop_var: monitoring_profile
    label: "{{ monitoring_profile.profile }}"
  when: bramble_open_firewall | default(false) | bool

- name: Set up Alertmanager
  ansible.builtin.include_tasks: alertmanager.yml
  when: "'alertmanager' in monitoring_wanted"

- name: Stop an Alertmanager that is no longer wanted
  ansible.builtin.systemd:
    name: prometheus-alertmanager
    state: stopped
    enabled: false
  when: "'alertmanager' not in monitoring_wanted and monitoring_found.alertmanager == 'installed'"

- name: Set up Prometheus
  ansible.builtin.include_tasks:
    file: "prometheus-{{ 'beside' if monitoring_found.prometheus == 'owner' else 'own' }}.yml"
  when: "'prometheus' in monitoring_wanted"

- name: Set up Grafana
  ansible.builtin.include_tasks: grafana.yml
  when: "'grafana' in monitoring_wanted"

- name: Record the URLs that this host serves
  ansible.builtin.set_fact:
    monitoring_serves:
      prometheus: "{{ monitoring_url ~ monitoring_state.ports.prometheus if 'prometheus' in monitoring_wanted else '' }}"
      grafana: "{{ monitoring_url ~ monitoring_state.ports.grafana if 'grafana' in monitoring_wanted else '' }}"
  vars:
    monitoring_url: "http://{{ monitoring_address }}:"

# These go in a file of their own, because the role bramble writes the agent's configuration.
- name: Give the console the URLs of Prometheus and Grafana
  ansible.builtin.copy:
    # The last expression keeps the content a string. From ansible-core 2.19 on, a template without output is null.
    content: |-
      {% if monitoring_other_prometheus or monitoring_hosts %}
      BRAMBLE_PROMETHEUS={{ monitoring_other_prometheus or monitoring_url ~ hostvars[monitoring_nearest].monitoring_state.ports.prometheus }}
      {% endif %}
      {% if monitoring_other_grafana or (monitoring_hosts and monitoring_grafana | bool) %}
      BRAMBLE_GRAFANA={{ monitoring_other_grafana or monitoring_url ~ hostvars[monitoring_nearest].monitoring_state.ports.grafana }}
      {% endif %}{{ '' }}
    dest: /etc/bramble/monitoring.env
    owner: root
    group: bramble-agent
    mode: "0640"
  vars:
    monitoring_nearest: "{{ inventory_hostname if monitoring_here else monitoring_hosts[0] }}"
    monitoring_url: "http://{{ hostvars[monitoring_nearest].monitoring_address }}:"
  notify: Restart the agent
  when: inventory_hostname in monitoring_nodes and (bramble_found.version != '' or bramble_new_config is defined) and not ansible_check_mode

- name: Write the files for a Prometheus or Grafana elsewhere
  ansible.builtin.include_tasks:
    file: elsewhere.yml
    apply:
      delegate_to: localhost
      become: false
      vars:
        ansible_become: false
  run_once: true
  when: monitoring_other_prometheus != '' or monitoring_other_grafana != ''

- name: Make the changes durable
  ansible.builtin.include_role:
    name: base
    tasks_from: sync

- name: Restart what has changed
  ansible.builtin.meta: flush_handlers

# This comes last, so that a broken Grafana holds nothing else up.
- name: Check Grafana's datasource
  ansible.builtin.include_tasks: grafana-health.yml
  when: "'grafana' in monitoring_wanted and not ansible_check_mode"
