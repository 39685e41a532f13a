---
# Runs the apt module with the options in `base_apt`, and registers `base_apt_result`. Retries while another program holds a
# lock of apt or dpkg, as unattended-upgrades does after a first boot. The module's own lock_timeout covers only some of them.

- name: Run apt once it is free, to {{ base_apt.purpose }}
  ansible.builtin.apt:
    name: "{{ base_apt.name | default(omit) }}"
    deb: "{{ base_apt.deb | default(omit) }}"
    upgrade: "{{ base_apt.upgrade | default(omit) }}"
    state: "{{ 'absent' if base_apt.purge | default(false) else 'present' }}"
    purge: "{{ base_apt.purge | default(false) }}"
    allow_downgrade: "{{ 'deb' in base_apt }}"
    install_recommends: "{{ base_apt.install_recommends | default(omit) }}"
    fail_on_autoremove: "{{ base_apt.fail_on_autoremove | default(omit) }}"
    policy_rc_d: "{{ base_apt.policy_rc_d | default(omit) }}"
    update_cache: "{{ 'cache_valid_time' in base_apt }}"
    cache_valid_time: "{{ base_apt.cache_valid_time | default(omit) }}"
    lock_timeout: 0
  register: base_apt_result
  until: (base_apt_result.msg | default('') ~ base_apt_result.stderr | default('')) is not search(base_apt_busy)
  retries: "{{ base_apt_retries }}"
  delay: 5
