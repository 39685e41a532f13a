---
# Runs once, on the controller. Never prints a secret.

- name: Create the keys on the controller
  delegate_to: localhost
  become: false
  run_once: true
  vars:
    # The inventory's ansible_become would override the keyword.
    ansible_become: false
  block:
    - name: Create the missing keys and tokens
      ansible.builtin.command:
        argv: ["{{ ansible_playbook_python }}", "{{ role_path }}/files/keys.py", create, "{{ bramble_keys_path }}"]
      register: bramble_created_keys
      changed_when: bramble_created_keys.stdout != ''

    - name: Write the environment file for clients
      ansible.builtin.template:
        src: environment.j2
        dest: "{{ bramble_keys_path }}/environment"
        mode: "0600"
      when: bramble_keys_path is directory
