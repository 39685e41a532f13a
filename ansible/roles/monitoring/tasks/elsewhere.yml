---
# Runs on the controller. Writes the files for a Prometheus or Grafana that Ansible does not manage.

- name: Create the folders
  ansible.builtin.file:
    path: "{{ monitoring_elsewhere }}/{{ item }}"
    state: directory
    mode: "0755"
  loop: [prometheus, grafana]

- name: List the targets
  ansible.builtin.include_tasks: targets.yml
  vars:
    monitoring_targets_folder: "{{ monitoring_elsewhere }}/prometheus"
  when: monitoring_other_prometheus != ''

- name: Compute the lines for prometheus.yml
  ansible.builtin.command:
    argv: "{{ monitoring_editor }}"
    stdin: ""
  register: monitoring_lines
  changed_when: false
  check_mode: false

- name: Write the alert rules and the lines for prometheus.yml
  ansible.builtin.copy:
    content: "{{ item.content }}"
    dest: "{{ monitoring_elsewhere }}/prometheus/{{ item.name }}"
    mode: "0644"
  loop:
    - { name: rules.yml, content: "{{ lookup('ansible.builtin.file', monitoring_files_path ~ '/prometheus/rules/bramble.yml', rstrip=false) }}" }
    - { name: lines-for-prometheus.yml, content: "{{ monitoring_lines.stdout }}\n" }
  loop_control:
    label: "{{ item.name }}"
  when: monitoring_other_prometheus != ''

- name: Write the dashboards and the datasource
  ansible.builtin.copy:
    src: "{{ monitoring_files_path }}/grafana/"
    dest: "{{ monitoring_elsewhere }}/grafana/"
    mode: "0644"
    directory_mode: "0755"
  when: monitoring_other_grafana != ''

- name: Explain how to install the files
  ansible.builtin.debug:
    msg: "{{ monitoring_steps | select | list }}"
  vars:
    monitoring_steps:
      - >-
        {{ 'For the Prometheus at ' ~ monitoring_other_prometheus ~ ': copy ' ~ monitoring_elsewhere ~ '/prometheus to '
           ~ monitoring_beside ~ ' there, and add lines-for-prometheus.yml to its prometheus.yml.' if monitoring_other_prometheus else '' }}
      - >-
        {{ 'For the Grafana at ' ~ monitoring_other_grafana ~ ': import the dashboards in ' ~ monitoring_elsewhere
           ~ '/grafana/dashboards/bramble, and add a Prometheus datasource with the uid bramble-prometheus.' if monitoring_other_grafana else '' }}
