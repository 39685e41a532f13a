---
# Restarts services whose files changed, in this run or in an interrupted one. Each server restarts only when the cluster
# is healthy again. Agents may restart at any time.

- name: Restart the agents
  ansible.builtin.systemd:
    name: bramble-agent
    state: restarted
  when: >-
    bramble_found.outdated.agent or bramble_found.version != '' and (bramble_new_config.results[1] is changed
    or bramble_new_keys.results[1:3] | selectattr('changed') | length > 0)

- name: Restart the servers whose files have changed
  when: bramble_targets | length > 0
  vars:
    bramble_targets: >-
      {{ bramble_nodes | map('extract', hostvars) | selectattr('bramble_outdated') | selectattr('bramble_found.begun')
         | map(attribute='inventory_hostname') | list }}
  block:
    - name: Put the servers in order
      ansible.builtin.include_tasks: order.yml

    - name: Restart the servers one at a time
      ansible.builtin.include_tasks:
        file: restart.yml
        apply:
          delegate_to: "{{ bramble_node }}"
      run_once: true
      loop: "{{ bramble_order | default([]) }}"
      loop_control:
        loop_var: bramble_node
