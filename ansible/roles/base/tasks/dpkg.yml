---
# Runs dpkg with `base_dpkg.arguments`, and retries as apt.yml does. If `base_dpkg.may_refuse` is true, dpkg may leave packages out.

- name: Run dpkg once it is free, to {{ base_dpkg.purpose }}
  ansible.builtin.command:
    argv: "{{ ['dpkg'] + base_dpkg.arguments }}"
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C
  register: base_dpkg_result
  changed_when: true
  failed_when: base_dpkg_result.rc not in ([0, 1] if base_dpkg.may_refuse | default(false) else [0])
  until: base_dpkg_result.stderr | default('') is not search(base_apt_busy)
  retries: "{{ base_apt_retries }}"
  delay: 5
