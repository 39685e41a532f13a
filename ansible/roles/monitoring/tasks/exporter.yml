---
# On every node, before bramble comes: its own files would look like those of an earlier release.

- name: See whose the monitoring is
  ansible.builtin.include_tasks: look.yml

- name: Note whose node_exporter it is
  ansible.builtin.include_tasks: mark.yml
  vars:
    monitoring_part: exporter

- name: Install node_exporter
  ansible.builtin.apt:
    name: prometheus-node-exporter
    install_recommends: false
    update_cache: true
    cache_valid_time: 86400
  when: monitoring_found.exporter != 'owner'
