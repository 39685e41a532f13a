---
# Refuses to set up the `monitoring_parts` where that cannot work. Changes nothing.

- name: Check the ports and the existing programs
  ansible.builtin.assert:
    that: monitoring_problems | length == 0
    fail_msg: "{{ monitoring_problems }}"
    quiet: true
  vars:
    monitoring_problems: "{{ monitoring_checks | selectattr('part', 'in', monitoring_parts) | rejectattr('ok') | map(attribute='otherwise') }}"
    monitoring_privileged: "{{ monitoring_state.privileged | intersect(monitoring_parts) }}"
    monitoring_checks:
      - part: exporter
        ok: "{{ 'exporter' not in monitoring_state.taken }}"
        otherwise: >-
          A program other than node_exporter listens on port {{ monitoring_exporter_port }}; sudo ss -lntp names it.
          Stop it, or choose another port with monitoring_exporter_port.
      - part: prometheus
        ok: "{{ 'prometheus' not in monitoring_state.taken }}"
        otherwise: >-
          A program other than Prometheus listens on port {{ monitoring_prometheus_port }}; sudo ss -lntp names it. Stop it, or choose
          another port with monitoring_prometheus_port. If it is your Prometheus, set monitoring_prometheus_url.
      - part: alertmanager
        ok: "{{ 'alertmanager' not in monitoring_state.taken }}"
        otherwise: >-
          A program other than Alertmanager listens on port {{ monitoring_alertmanager_port }}; sudo ss -lntp names it.
          Stop it, or choose another port with monitoring_alertmanager_port.
      - part: alertmanager
        ok: "{{ not monitoring_gossips or 'gossip' not in monitoring_state.taken }}"
        otherwise: >-
          A program other than Alertmanager listens on port {{ monitoring_alertmanager_cluster_port }}; sudo ss -lntp names it.
          Stop it, or choose another port with monitoring_alertmanager_cluster_port.
      - part: "{{ monitoring_privileged | first | default('') }}"
        ok: false
        otherwise: >-
          monitoring_{{ monitoring_privileged | first | default('') }}_port is below 1024, but the service does not run as root.
          Choose a port from 1024 to 65535.
      - part: grafana
        ok: "{{ 'grafana' not in monitoring_state.taken }}"
        otherwise: >-
          A program other than Grafana listens on port {{ monitoring_grafana_port }}; sudo ss -lntp names it. Stop it, or choose
          another port with monitoring_grafana_port. If it is your Grafana, set monitoring_grafana_url.
      - part: prometheus
        ok: "{{ monitoring_found.prometheus != 'owner' or monitoring_state.has_prometheus_config }}"
        otherwise: >-
          {{ inventory_hostname }} has its own Prometheus, but no /etc/prometheus/prometheus.yml. Set monitoring_prometheus_url
          to its address, such as http://{{ inventory_hostname }}:9090. The playbook then writes the files for it on the controller.
      - part: grafana
        ok: "{{ monitoring_found.grafana != 'owner' or monitoring_state.has_grafana_service }}"
        otherwise: >-
          {{ inventory_hostname }} has its own Grafana, or its data, but no service grafana-server. Set monitoring_grafana_url
          to its address, and the playbook writes the dashboards for it on the controller. Or set monitoring_grafana to false.
      - part: alertmanager
        ok: "{{ monitoring_found.alertmanager != 'owner' and not monitoring_other_prometheus }}"
        otherwise: >-
          monitoring_alerts would replace the alerting that you already run{{ '' if monitoring_other_prometheus else
          ' on ' ~ inventory_hostname }}. Unset it, and route alertname=~"Bramble.*" in your own Alertmanager.
