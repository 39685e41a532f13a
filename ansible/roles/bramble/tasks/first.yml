---
# Begins a rolling reboot or upgrade of the nodes `bramble_targets`: puts them in order, and checks that the first may stop.
# Runs on all nodes at once, and changes no installation.

- name: Provide a program that can check the cluster
  ansible.builtin.include_tasks: program.yml
  when: bramble_found.version != '' and not bramble_found.is_current

# Such a cluster has no majority without the node, so its health matters too.
- name: Check that a cluster of one or two nodes is healthy
  ansible.builtin.include_tasks: ready.yml
  when: bramble_nodes | length <= 2

- name: Put the nodes in order
  ansible.builtin.include_tasks: order.yml

- name: Check that the cluster can lose the first node
  ansible.builtin.include_tasks: others.yml
  vars:
    bramble_stops: "{{ bramble_order | first | default('') }}"
  when: bramble_nodes | length > 2 and inventory_hostname == (bramble_order + bramble_nodes) | first
