---
# Installs Debian's package of `monitoring_part`, unless the owner did.

- name: Record who installed it
  ansible.builtin.include_tasks: mark.yml

- name: Install the package
  ansible.builtin.include_role:
    name: base
    tasks_from: packages
  vars:
    base_packages: ["{{ monitoring_names[monitoring_part] }}"]
  when: monitoring_found[monitoring_part] != 'owner' and monitoring_part not in monitoring_state.packages
