---
# Logs in and gathers facts. Changes nothing.

- name: Log in and gather facts
  ansible.builtin.setup:
    gather_subset: ["!all", network]
  register: base_login
  ignore_errors: true
  ignore_unreachable: true

- name: Explain a failed login
  ansible.builtin.fail:
    msg: >-
      Cannot log in to {{ inventory_hostname }} as root: {{ base_error | trim }}
      {{ base_remedies | selectattr('applies') | map(attribute='remedy') | first }}
  when: base_login is failed or base_login is unreachable
  vars:
    base_error: "{{ base_login.msg | default('') }} {{ base_login.module_stderr | default('') }}"
    base_remedies:
      - applies: "{{ base_error is search('sudo password|password is required|privilege escalation') }}"
        remedy: If sudo needs a password, run the playbook with --ask-become-pass (-K) and enter the password of that user.
      - applies: "{{ base_error is search('Permission denied') }}"
        remedy: Check ansible_user, and install your SSH key with ssh-copy-id.
      - applies: "{{ base_error is search('Host key verification|IDENTIFICATION HAS CHANGED') }}"
        remedy: If you reflashed the node, remove its old host key with ssh-keygen -R {{ ansible_host | default(inventory_hostname) }}.
      - applies: "{{ base_error is search('resolve hostname') }}"
        remedy: This machine cannot resolve the name. A .local name needs mDNS on both sides; otherwise set ansible_host to the address.
      - applies: "{{ base_login.unreachable | default(false) }}"
        remedy: Check that the node is on, that its address is right, and that SSH is enabled and allowed by its firewall.
      - applies: true
        remedy: The node needs python3 and sudo, and the user must be allowed to use sudo.
