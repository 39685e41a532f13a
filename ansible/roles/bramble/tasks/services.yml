---
# Makes the nodes' addresses, services and workers match the inventory. Those that the owner has set up by hand stay.

- name: Record whether the node has or gets any unit
  ansible.builtin.set_fact:
    bramble_has_units: "{{ bramble_found.units or bramble_found.unit_settings or bramble_declared | length > 0 }}"
    bramble_plan: {}
    bramble_failed_turn: {}

- name: Plan and make the changes
  ansible.builtin.include_tasks: services-change.yml
  when: bramble_nodes | map('extract', hostvars, 'bramble_has_units') | select | list | length > 0
