---
# Rotates the cluster key without downtime. It takes three runs, so that your programs can switch keys in between:
#
#   ansible-playbook rotate-keys.yml    the servers accept a new key in addition to the old one
#   ansible-playbook rotate-keys.yml    the servers use the new key; give keys/client.key to your programs
#   ansible-playbook rotate-keys.yml    the old key is revoked
#
# After the loss of an SD card, add -e rotate_lost_card=true to the first run. The rotation then also replaces the agent token,
# the API tokens and the backups' SSH key, and names the secrets that only you can replace.
#
# If a run is interrupted, site.yml completes it.

- name: Take the next step of the key rotation
  hosts: bramble
  become: true
  any_errors_fatal: true
  gather_facts: false
  tasks:
    - name: Check the nodes
      ansible.builtin.include_role:
        name: bramble
        tasks_from: preflight

    - name: Check that the cluster is healthy
      ansible.builtin.include_role:
        name: bramble
        tasks_from: ready
      run_once: true

    - name: Rotate the keys on the controller
      ansible.builtin.include_role:
        name: bramble
        tasks_from: rotate

- name: Distribute the keys
  ansible.builtin.import_playbook: site.yml
  vars:
    bramble_site_is_imported: true

- name: Report the next step
  hosts: bramble
  gather_facts: false
  tasks:
    - name: Print the instructions
      ansible.builtin.include_role:
        name: bramble
        tasks_from: rotate-end
