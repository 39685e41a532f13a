---
# Tries the SSH key that a rotation for a lost card has made. It replaces the old key only once it has copied a backup from
# every node that makes copies. Sets the fact `bramble_key_lines` to what the owner must do next.

- name: Put the new SSH key in place
  ansible.builtin.copy:
    src: "{{ bramble_keys_path }}/backup-ssh.next.key"
    dest: /etc/bramble/backup-ssh.key
    owner: bramble
    group: bramble
    mode: "0600"
  no_log: true

- name: Copy a backup with the new SSH key
  ansible.builtin.include_tasks: backup-test.yml
  vars:
    bramble_must_test: true

- name: Adopt the new SSH key if it works
  ansible.builtin.command:
    argv:
      - "{{ ansible_playbook_python }}"
      - "{{ role_path }}/files/keys.py"
      - "{{ 'describe-ssh-key' if bramble_failures else 'adopt-ssh-key' }}"
      - "{{ bramble_keys_path }}"
  delegate_to: localhost
  become: false
  run_once: true
  register: bramble_key_step
  changed_when: bramble_failures | length == 0
  vars:
    ansible_become: false
    bramble_failures: "{{ bramble_nodes | map('extract', hostvars) | map(attribute='bramble_first_backup.rc', default=0) | select | list }}"

- name: Keep the SSH key that works
  ansible.builtin.copy:
    src: "{{ bramble_keys_path }}/backup-ssh.key"
    dest: /etc/bramble/backup-ssh.key
    owner: bramble
    group: bramble
    mode: "0600"
  no_log: true

- name: Record the owner's next step
  ansible.builtin.set_fact:
    bramble_key_lines: "{{ bramble_key_step.stdout_lines }}"
