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
      {{ 'Cannot log in to' if base_login.unreachable | default(false) else 'Cannot run tasks with sudo on' }} {{ inventory_hostname }}{{
      ' as ' ~ base_user if base_user else '' }}: {{ base_error | trim }}
      {{ base_remedies | selectattr('applies') | map(attribute='remedy') | first }}
  when: base_login is failed or base_login is unreachable
  vars:
    base_error: "{{ base_login.msg | default('') }} {{ base_login.module_stderr | default('') }}"
    # Without ansible_user, SSH chooses the user, and names it only when the node refuses it.
    base_user: >-
      {{ base_error | regex_findall('([A-Za-z0-9._-]+)@[^ ]+: Permission denied') | first | default(ansible_user | default('', true), true) }}
    base_host: "{{ ansible_host | default(inventory_hostname) }}"
    base_remedies:
      - applies: "{{ base_error is search('sudo password|password is required|privilege escalation') }}"
        remedy: If sudo needs a password, run the playbook with --ask-become-pass (-K) and enter the password of that user.
      - applies: "{{ base_error is search('Permission denied [(]') and base_user == 'root' }}"
        remedy: Most nodes refuse root's login. Set ansible_user to a user who may use sudo.
      # ssh-copy-id logs in with a password. SSH lists the methods that the node accepts.
      - applies: "{{ base_error is search('Permission denied [(][^)]*(password|keyboard-interactive)') }}"
        remedy: >-
          Check ansible_user. If it is right, install your SSH key with: ssh-copy-id {{
          '-p ' ~ ansible_port ~ ' ' if ansible_port | default(22, true) | int != 22 else '' }}{{ base_user ~ '@' if base_user else '' }}{{ base_host }}
      - applies: "{{ base_error is search('Permission denied [(]') }}"
        remedy: >-
          The node accepts no passwords, and none of your SSH keys for that user. Check ansible_user, and set ansible_ssh_private_key_file
          to a key that the node knows, such as the one that it was flashed with. Or add your public key to that user's
          ~/.ssh/authorized_keys, from a machine that can log in or on the SD card.
      - applies: "{{ base_error is search('Host key verification|IDENTIFICATION HAS CHANGED') }}"
        remedy: If you reflashed the node, remove its old host key with ssh-keygen -R {{ base_host }}.
      - applies: "{{ base_error is search('resolve hostname') }}"
        remedy: This machine cannot resolve the name. A .local name needs mDNS on both sides; otherwise set ansible_host to the address.
      - applies: "{{ base_login.unreachable | default(false) }}"
        remedy: Check that the node is on, that its address is right, and that SSH is enabled and allowed by its firewall.
      - applies: true
        remedy: The node needs python3 and sudo, and the user must be allowed to use sudo.
