---
- name: Re-execute systemd
  ansible.builtin.systemd:
    daemon_reexec: true
