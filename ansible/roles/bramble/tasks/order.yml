---
# Puts the nodes `bramble_targets` in the order of a rolling change, the fact `bramble_order`. The group bramble_rolling has
# them in that order, and then the other nodes. Runs on all nodes at once, and changes nothing. If no node's program can plan
# the order, it is that of the inventory, because a rollback must also work with a broken program or cluster.

# Every node looks, because one may be cut off. A node that is only slow for a moment must not be taken for the unhealthy one.
- name: Plan the order of the nodes
  ansible.builtin.command:
    argv: [timeout, "60", "{{ bramble_program }}", plan-rolling, "{{ bramble_targets | map('extract', hostvars, 'bramble_id') | join(',') }}"]
  environment: "{{ bramble_client }}"
  check_mode: false
  register: bramble_look
  changed_when: false
  failed_when: false
  until: >-
    bramble_look.stdout is not match('[{].*[}]$') or (bramble_look.stdout | from_json).unhealthy | length <= 1
    or bramble_look.attempts | default(0) >= 3
  retries: 5
  delay: 1
  when: bramble_targets | length > 1

- name: Record the order
  ansible.builtin.set_fact:
    bramble_order: >-
      {{ bramble_plans[0].order | map('extract', dict(bramble_ids | map('string') | zip(bramble_nodes))) | list if bramble_plans
         else bramble_targets }}
  vars:
    bramble_plans: >-
      {{ bramble_nodes | map('extract', hostvars, 'bramble_look') | map(attribute='stdout', default='') | select('match', '[{].*[}]$')
         | map('from_json') | selectattr('leader') | list }}

- name: Line the nodes up
  ansible.builtin.add_host:
    name: "{{ item }}"
    groups: bramble_rolling
  loop: "{{ bramble_order + bramble_nodes | reject('in', bramble_order) | list }}"
  changed_when: false
