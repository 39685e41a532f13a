---
# Warns before a node is erased while another member has unrepaired damage. Changes nothing.

- name: Inspect the node
  ansible.builtin.include_tasks: survey.yml

- name: Look for unrepaired damage
  ansible.builtin.include_tasks: damage.yml
  when: bramble_found.agent.node is defined

- name: Warn of unrepaired damage
  ansible.builtin.debug:
    msg: >-
      WARNING: There is unrepaired damage on {{ bramble_damaged | difference([bramble_id]) | join(' and ') }}, and {{ inventory_hostname }}
      may have the only intact copy, which the reset deletes. sudo bramble status names the remedy.
  when: bramble_damaged | default([]) | difference([bramble_id]) | length > 0
