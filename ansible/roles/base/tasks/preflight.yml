---
# Checks the operating system and the variables that the roles share. Changes nothing.

- name: Connect to the node
  ansible.builtin.include_tasks: connect.yml
  when: ansible_facts.distribution is not defined

# Ubuntu 22.04 and Debian 11 package a Prometheus that is too old. Debian testing has no version number.
- name: Check the operating system
  ansible.builtin.assert:
    that:
      - ansible_facts.os_family == 'Debian'
      - ansible_facts.distribution_major_version | int(99) >= (24 if ansible_facts.distribution == 'Ubuntu' else 12)
    fail_msg: >-
      {{ inventory_hostname }} runs {{ ansible_facts.distribution }} {{ ansible_facts.distribution_version }}, which is not supported.
      Install Raspberry Pi OS Bookworm, Debian 12, Ubuntu 24.04, or a later release of one of them.
    quiet: true

- name: Check the variables, once for all roles
  ansible.builtin.include_tasks: variables.yml
  when: base_variables_checked is not defined
