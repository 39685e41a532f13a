---
# Takes one step of a key rotation on the controller. site.yml then distributes the keys.
# Servers already accept `next.key` but do not use it yet, and they still accept `previous.key`.

- name: Check that all nodes have completed the previous step
  ansible.builtin.assert:
    that: >-
      not bramble_found.outdated.server
      and bramble_found.key == lookup('ansible.builtin.file', bramble_keys_path ~ '/cluster.key', rstrip=false) | hash('sha256')
      and bramble_found.second == (lookup('ansible.builtin.file', bramble_second, rstrip=false) | hash('sha256')
      if bramble_second != '' else '')
    fail_msg: "{{ inventory_hostname }} lacks the keys of the previous step, or has not restarted since. Run site.yml first."
    quiet: true

- name: Check that the node can accept old and new tokens together
  ansible.builtin.fail:
    msg: "{{ inventory_hostname }} would refuse the old tokens at once, before your programs have the new ones. Run upgrade.yml first."
  when: rotate_lost_card | bool and not bramble_found.is_current

# Only the second step changes the key that the units use.
- name: Guard the services
  ansible.builtin.include_tasks: guard.yml
  when: bramble_second is search('/next[.]key$')

- name: Take the next step
  ansible.builtin.command:
    argv:
      - "{{ ansible_playbook_python }}"
      - "{{ role_path }}/files/keys.py"
      - "{{ 'rotate-lost-card' if rotate_lost_card | bool else 'rotate' }}"
      - "{{ bramble_keys_path }}"
  delegate_to: localhost
  become: false
  vars:
    ansible_become: false
  run_once: true
  register: bramble_step
  changed_when: true
