---
# Installs `base_packages` without starting their services, and never removes a package to do so.
# Records all new packages, including dependencies, for remove.yml.

- name: Install packages and explain a failure
  block:
    - name: Install {{ base_packages | join(', ') }}
      ansible.builtin.apt:
        name: "{{ base_packages }}"
        install_recommends: false
        fail_on_autoremove: true
        policy_rc_d: 101
        update_cache: true
        cache_valid_time: "{{ base_package_lists_age | default(86400) }}"
      register: base_installed
  rescue:
    - name: Explain the failed installation
      ansible.builtin.fail:
        msg: >-
          Cannot install {{ base_packages | join(', ') }} on {{ inventory_hostname }}: {{ base_installed.msg | default('') }}
          The usual causes are a wrong router or DNS server, a wrong clock, and another apt that is still running.
          Run sudo apt update on the node, fix what it reports, and run the playbook again.

- name: Record the new packages
  ansible.builtin.shell:
    cmd: install -d {{ base_records }} && cat >>{{ base_records }}/packages
    stdin: "{{ base_installed.stdout | regex_findall('previously unselected package ([a-z0-9.+-]*[a-z0-9+])') | join(' ') }}"
  changed_when: true
  when: not ansible_check_mode and base_installed.stdout is defined
