---
# Copies the secrets of a cluster that `bramble init` has set up to the controller, so that its clients keep working.
# Changes nothing on the nodes, and so also runs in check mode, whose later tasks need these files.

- name: Look for the limits of API tokens
  ansible.builtin.stat:
    path: /etc/bramble/tokens.limits.json
  register: bramble_limits

- name: Read the cluster's secrets
  ansible.builtin.slurp:
    src: "/etc/bramble/{{ item }}"
  # The cluster key comes last, so that an interrupted adoption is repeated.
  loop: >-
    {{ (['tokens.limits.json'] if bramble_limits.stat.exists else [])
       + ['tokens.json', 'agent.token', 'client.key', 'observer.key', 'gateway.key', 'cluster.key'] }}
  register: bramble_adopted
  no_log: true

- name: Store the secrets on the controller
  delegate_to: localhost
  become: false
  check_mode: false
  vars:
    ansible_become: false
  block:
    - name: Create the folder for the keys
      ansible.builtin.file:
        path: "{{ bramble_keys_path }}"
        state: directory
        mode: "0700"

    # Older versions of Ansible would parse and rewrite a text that looks like JSON, unless `string` is the last filter.
    - name: Write the secrets
      ansible.builtin.copy:
        content: "{{ item.content | b64decode | string }}"
        dest: "{{ bramble_keys_path }}/{{ item.item }}"
        mode: "0600"
        force: false
      loop: "{{ bramble_adopted.results }}"
      no_log: true
