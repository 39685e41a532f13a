---
# Runs on a node after main.yml, and changes nothing. Sets the fact `monitoring_summary`, with the lines that end site.yml.

- name: Find the addresses and the login
  ansible.builtin.include_tasks: addresses.yml

- name: Summarize the monitoring
  ansible.builtin.set_fact:
    monitoring_summary: >-
      {{ (['Grafana: ' ~ monitoring_grafanas | join(' and '), '  Sign in with ' ~ monitoring_in_use.grafana_login] if monitoring_grafanas
          else ['Grafana: none. It needs a host in the group monitoring, and monitoring_grafana: true.'])
         + (['Prometheus: ' ~ monitoring_prometheuses | join(' and ')] if monitoring_prometheuses else [])
         + (monitoring_alone if monitoring_prometheuses | length == 1 else [])
         + (monitoring_hosts + monitoring_nodes) | unique | map('extract', hostvars)
           | map(attribute='monitoring_warnings', default=[]) | flatten }}
  vars:
    monitoring_all: "{{ monitoring_hosts | map('extract', hostvars, 'monitoring_serves') | list }}"
    monitoring_grafanas: >-
      {{ [monitoring_in_use.grafana] if monitoring_other_grafana else monitoring_all | map(attribute='grafana') | select | list }}
    monitoring_prometheuses: "{{ monitoring_all | map(attribute='prometheus') | select | list }}"
    monitoring_alone:
      - >-
        {{ '  Only ' ~ monitoring_hosts[0] ~ ' monitors the cluster, and it cannot report its own failure. While it is down, there are no'
           ~ ' dashboards and no alerts' ~ (', and only the missing heartbeat shows that.' if monitoring_has_heartbeat else '.') }}
      - >-
        {{ '  Add a second host to the group monitoring' ~ ('.' if monitoring_has_heartbeat else ', or a heartbeat to monitoring_alerts.') }}
