---
# Prometheus reloads these files by itself.
- name: Write the target lists
  ansible.builtin.copy:
    content: "{{ monitoring_targets | from_yaml | to_nice_json }}\n"
    dest: "{{ monitoring_targets_folder }}/{{ item }}-{{ monitoring_cluster }}.yml"
    mode: "0644"
  loop: [agents, nodes]
  vars:
    monitoring_targets: >-
      [{% for host in monitoring_nodes %}
      {"targets": ["{{ hostvars[host].bramble_at | regex_replace(':.*', '') }}:{{
                       monitoring_agent_port | int if item == 'agents' else hostvars[host].monitoring_state.ports.exporter }}"],
       "labels": {"cluster": "{{ monitoring_cluster }}", "node": "{{ hostvars[host].bramble_id | default(host) }}"}},
      {% endfor %}]
