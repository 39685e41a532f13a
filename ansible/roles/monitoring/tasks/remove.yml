---
# Removes what site.yml installed. What was there before stays, and so does what is inherited (see look.yml).

- name: Migrate apt's source
  ansible.builtin.include_role:
    name: base
    tasks_from: migrate
  vars:
    base_migration: grafana_source {{ monitoring_grafana_packages | quote }}
  when: "'grafana' in monitoring_installed"

- name: Purge the packages that site.yml installed
  ansible.builtin.include_role:
    name: base
    tasks_from: apt
  vars:
    base_apt:
      purpose: purge the monitoring
      name: "{{ monitoring_installed | map('extract', monitoring_names) | list }}"
      purge: true
  when: monitoring_installed | length > 0

# The Prometheus packages share their folders and their user, also with the owner's exporters.
- name: Remove their files and users
  ansible.builtin.shell: # noqa: command-instead-of-module risky-shell-pipe
    cmd: |
      {% if 'prometheus' in monitoring_installed %}
      rm -rf /etc/prometheus/rules/bramble.yml /etc/prometheus/targets/agents-*.yml /etc/prometheus/targets/nodes-*.yml \
        {{ monitoring_heartbeat_rule }} /var/lib/prometheus/metrics2
      rmdir /etc/prometheus/rules /etc/prometheus/targets 2>/dev/null
      {% endif %}
      {% if 'alertmanager' in monitoring_installed %}
      rm -rf /var/lib/prometheus/alertmanager
      {% endif %}
      {% if 'grafana' in monitoring_installed %}
      cd /etc/apt
      rm -rf /etc/grafana /var/lib/grafana /var/log/grafana /etc/default/bramble-grafana preferences.d/bramble-grafana \
        /etc/systemd/system/grafana-server.service.d/bramble.conf /etc/systemd/system/multi-user.target.wants/grafana-server.service
      rmdir /etc/systemd/system/grafana-server.service.d 2>/dev/null
      userdel grafana 2>/dev/null
      {% endif %}
      {% if monitoring_found.prometheus in ['none', 'installed'] %}
      if ! dpkg-query --show --showformat '${db:Status-Status}\n' 'prometheus*' 2>/dev/null | grep -qx installed; then
        find /var/lib/prometheus /var/log/prometheus /etc/prometheus -depth -type d -empty -delete 2>/dev/null
        test -e /var/lib/prometheus || { userdel prometheus; groupdel prometheus; } 2>/dev/null
      fi
      {% endif %}
      true
  changed_when: true
  when: monitoring_installed | length > 0

- name: Remove bramble from the Prometheus that stays
  ansible.builtin.include_tasks: prometheus-forget.yml
  when: monitoring_found.prometheus in ['owner', 'inherited']

- name: Remove bramble from the Grafana that stays
  ansible.builtin.include_tasks: grafana-forget.yml
  when: monitoring_found.grafana in ['owner', 'inherited']

- name: Remove the records of who installed what
  ansible.builtin.command:
    argv: "{{ ['rm', '-f'] + monitoring_names.keys() | map('regex_replace', '^', monitoring_marks ~ '/') | list }}"
    removes: "{{ monitoring_marks }}"

- name: Close the firewall
  ansible.builtin.include_role:
    name: base
    tasks_from: firewall
  vars:
    base_firewall: { profile: "{{ monitoring_profile }}", ports: [] }
  loop: [bramble-metrics, bramble-agent, bramble-monitoring]
  loop_control:
    loop_var: monitoring_profile
  when: monitoring_state.has_ufw

- name: Explain how to delete what is inherited
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }} keeps {{ monitoring_inherited | map('extract', monitoring_names) | join(', ') }} with all data, because
      it may predate bramble. The next command deletes all its metrics, dashboards and settings, also those that are not bramble's.
      To keep them, skip it, or first copy the folders that it names. To delete it: sudo apt purge {{ monitoring_inherited
      | map('extract', monitoring_names) | join(' ') }} && sudo rm -rf {{ monitoring_inherited
      | map('extract', {'exporter': '', 'prometheus': '/etc/prometheus /var/lib/prometheus', 'grafana': '/etc/grafana /var/lib/grafana'})
      | select | join(' ') }}
  when: monitoring_inherited | length > 0
