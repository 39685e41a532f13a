---
# Prints `monitoring_warning`, and keeps it for summary.yml.

- name: Print the warning
  ansible.builtin.debug:
    msg: "WARNING: {{ monitoring_warning }}"

- name: Record the warning
  ansible.builtin.set_fact:
    monitoring_warnings: "{{ (monitoring_warnings | default([]) + ['WARNING: ' ~ monitoring_warning]) | unique }}"
