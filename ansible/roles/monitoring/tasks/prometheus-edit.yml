---
# Computes the owner's prometheus.yml with bramble's lines, or without them if `monitoring_removes` is true, as
# `monitoring_edited.stdout`. Changes nothing.

- name: Read the owner's prometheus.yml
  ansible.builtin.slurp:
    src: /etc/prometheus/prometheus.yml
  register: monitoring_config

- name: Compute the edited prometheus.yml
  ansible.builtin.command:
    argv: >-
      {{ monitoring_editor + (['--remove'] if monitoring_removes | default(false)
         else ['--alertmanager', '127.0.0.1:' ~ monitoring_alertmanager_port | int] + (['--heartbeat'] if monitoring_has_heartbeat else [])
         + (['--peers'] if monitoring_gossips else []) if 'alertmanager' in monitoring_wanted else []) }}
    stdin: "{{ monitoring_config.content | b64decode }}"
    stdin_add_newline: false
    strip_empty_ends: false
  delegate_to: localhost
  become: false
  vars:
    ansible_become: false
  register: monitoring_edited
  changed_when: false
  check_mode: false
