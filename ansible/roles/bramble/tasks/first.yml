---
# Begins a rolling reboot or upgrade of the nodes `bramble_targets`: checks the cluster, sets the fact `bramble_leader_id`, and
# puts the node that must stop first into the group bramble_first. Runs on all nodes at once, and changes nothing.

# Such a cluster has no majority without the node, so its health matters too.
- name: Check that a cluster of one or two nodes is healthy
  ansible.builtin.include_tasks: ready.yml
  when: bramble_nodes | length <= 2

# Every node looks, because one may be cut off. A node that is only slow for a moment must not be taken for the unhealthy one.
- name: Look for an unhealthy node
  ansible.builtin.command:
    argv: [python3, "-", "{{ {'ids': bramble_ids, 'target': none} | to_json }}"]
    stdin: "{{ lookup('ansible.builtin.file', 'obstacles.py') }}"
  environment: "{{ bramble_client }}"
  check_mode: false
  register: bramble_look
  changed_when: false
  failed_when: false
  until: (bramble_look.stdout | from_json).unhealthy | length <= 1 or bramble_look.attempts | default(0) >= 3
  retries: 5
  delay: 1

- name: Choose the first node
  ansible.builtin.set_fact:
    bramble_leader_id: "{{ bramble_view.leader }}"
    bramble_first_host: >-
      {{ (bramble_hosts | selectattr(1, 'in', bramble_view.unhealthy) | list
          + bramble_hosts | rejectattr(1, 'eq', bramble_view.leader if bramble_leader_is_last | default(false) else '') | list
          + bramble_hosts) | map('first') | first | default('') }}
  vars:
    # Pairs of a host and its id. With whole hosts, Ansible would evaluate the Wi-Fi password, and show it in an error.
    bramble_hosts: "{{ bramble_targets | zip(bramble_targets | map('extract', hostvars, 'bramble_id')) | map('list') | list }}"
    bramble_view: >-
      {{ bramble_nodes | map('extract', hostvars, ['bramble_look', 'stdout']) | map('from_json') | selectattr('leader') | first
         | default({'leader': '', 'unhealthy': []}) }}

- name: Check that the cluster can lose the first node
  ansible.builtin.include_tasks: others.yml
  vars:
    bramble_stops: "{{ bramble_first_host }}"
  when: bramble_nodes | length > 2 and inventory_hostname == bramble_first_host | default(bramble_nodes[0], true)

- name: Put that node first
  ansible.builtin.group_by:
    key: bramble_first
  changed_when: false
  when: inventory_hostname == bramble_first_host | default(bramble_nodes[0], true)
