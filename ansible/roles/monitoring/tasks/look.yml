---
# Changes nothing. Sets the fact `monitoring_found`, which has one of these values for each of exporter, prometheus,
# alertmanager and grafana:
#
#   none        The host does not have it.
#   installed   site.yml installed it, and reset.yml removes it with its data.
#   inherited   Release 0.1.0 managed it without recording who installed it. site.yml manages it, and reset.yml leaves it.
#   owner       It was there before. bramble only adds its own files.
#
# `monitoring_state` has the rest of survey.py's result.

- name: Inspect the monitoring on the host
  ansible.builtin.command:
    argv: [python3, "-", "{{ {'marks': monitoring_marks, 'ports': monitoring_ports} | to_json }}"]
    stdin: "{{ lookup('ansible.builtin.file', 'survey.py') }}"
  register: monitoring_survey
  changed_when: false
  check_mode: false
  vars:
    monitoring_ports:
      exporter: "{{ monitoring_exporter_port }}"
      prometheus: "{{ monitoring_prometheus_port }}"
      alertmanager: "{{ monitoring_alertmanager_port }}"
      gossip: "{{ monitoring_alertmanager_cluster_port }}"
      grafana: "{{ monitoring_grafana_port }}"

- name: Record the result
  ansible.builtin.set_fact:
    monitoring_state: "{{ monitoring_survey.stdout | from_json }}"
    monitoring_found: "{{ (monitoring_survey.stdout | from_json).found }}"
