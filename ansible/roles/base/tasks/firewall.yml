---
# Makes ufw's rules for the application profile `base_firewall.profile` match `base_firewall`: its `ports` are open to its
# `peers` and, if `clients` is true, to the clients of the node at `address`. Without ports, the profile is removed.

- name: Update the ufw profile {{ base_firewall.profile }}
  ansible.builtin.command:
    argv: [python3, "-", "{{ base_firewall | combine({'sources': base_firewall_sources}) | to_json }}"]
    stdin: "{{ lookup('ansible.builtin.file', role_path ~ '/files/ufw_profile.py') }}"
  register: base_ufw
  changed_when: base_ufw.stdout != ''
