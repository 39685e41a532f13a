---
# Installs `base_packages` without starting their services, and never removes a package to do so.
# Records all new packages, including dependencies, for remove.yml.

- name: Install packages and explain a failure
  block:
    - name: Install {{ base_packages | join(', ') }}
      ansible.builtin.include_tasks: apt.yml
      vars:
        base_apt:
          purpose: install {{ base_packages | join(', ') }}
          name: "{{ base_packages }}"
          install_recommends: false
          fail_on_autoremove: true
          policy_rc_d: 101
          cache_valid_time: 86400
  rescue:
    - name: Explain the failed installation
      ansible.builtin.fail:
        msg: >-
          Cannot install {{ base_packages | join(', ') }} on {{ inventory_hostname }}: {{ base_apt_result.msg | default('') }}
          The usual causes are a wrong router or DNS server, a wrong clock, and another apt that has run for over 15 minutes.
          Run sudo apt update on the node, fix what it reports, and run the playbook again.

- name: Record the new packages
  ansible.builtin.shell:
    cmd: install -d {{ base_records }} && cat >>{{ base_records }}/packages && sync --file-system {{ base_records }}
    stdin: "{{ base_apt_result.stdout | regex_findall('previously unselected package ([a-z0-9.+-]*[a-z0-9+])') | join(' ') }}"
  changed_when: true
  when: not ansible_check_mode and base_apt_result.stdout is defined
