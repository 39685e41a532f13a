---
# Refuses what cannot work, and changes nothing. Sets the facts of look.yml, and `monitoring_address`.

- name: Check the operating system
  ansible.builtin.include_role:
    name: base
    tasks_from: preflight
  when: bramble_at is not defined

- name: Check the types of the variables
  ansible.builtin.validate_argument_spec:
    argument_spec: "{{ (lookup('ansible.builtin.file', role_path ~ '/meta/argument_specs.yml') | from_yaml).argument_specs.main.options }}"

- name: Find the node's address unless the role bramble already has
  ansible.builtin.include_role:
    name: bramble
    tasks_from: survey
  when: inventory_hostname in monitoring_nodes and bramble_at is not defined

- name: Check that the play includes all hosts
  ansible.builtin.assert:
    that: monitoring_nodes | length > 0 and (monitoring_nodes + monitoring_hosts) | difference(ansible_play_batch) | length == 0
    fail_msg: >-
      The role monitoring must run on all cluster nodes and monitoring hosts at once, such as with hosts: bramble:monitoring, and
      without --limit or serial. If the nodes' group is not called bramble, set bramble_group.
    quiet: true

- name: Check the values of the variables
  ansible.builtin.include_tasks: variables.yml

- name: Inspect the host
  ansible.builtin.include_tasks: look.yml

- name: Check the host
  ansible.builtin.include_tasks: check.yml
  vars:
    monitoring_parts: "{{ monitoring_wanted }}"

# The firmware and the kernel keep some memory, so a board with 2 GB reports about 1,850 MiB.
- name: Warn of a monitoring host with less than 2 GB
  ansible.builtin.include_tasks: warn.yml
  vars:
    monitoring_warning: >-
      {{ inventory_hostname }} has {{ monitoring_state.memory_mib }} MiB of memory, but a monitoring host should have 2 GB, because
      Prometheus and Grafana need about 1 GB. Put a larger host in the group monitoring instead.
  when: monitoring_state.memory_mib < 1600 and monitoring_wanted | intersect(['prometheus', 'grafana']) | length > 0

- name: Check that the owner's prometheus.yml can be extended
  ansible.builtin.include_tasks: prometheus-edit.yml
  when: "'prometheus' in monitoring_wanted and monitoring_found.prometheus == 'owner'"

- name: Record the host's address
  ansible.builtin.set_fact:
    monitoring_address: >-
      {{ [bramble_at | default('') | regex_replace(':.*', ''), bramble_address | default('', true), ansible_host | default(''),
          (ansible_facts.default_ipv4 | default({})).address | default('')] | select('match', '[0-9.]+$') | first | default('') }}
