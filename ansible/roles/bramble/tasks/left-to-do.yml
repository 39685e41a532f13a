---
# Lists what the new nodes lack, and what the backups' SSH key needs from the owner. Changes nothing.

- name: Name what is left to do
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  vars:
    bramble_lacking: "{{ bramble_nodes | map('extract', hostvars) | map(attribute='bramble_missing_lines', default=[]) | flatten }}"
    bramble_next:
      - "Everything else is set up. Install what is missing, by hand or with bramble_tasks, and then run:"
      - "  ansible-playbook {{ bramble_inventory_options }}{{ 'bramble.cluster.site' if bramble_is_collection else 'site.yml' }}"
    bramble_lines: >-
      {{ (bramble_lacking + bramble_next if bramble_lacking else [])
         + bramble_nodes | map('extract', hostvars) | map(attribute='bramble_key_lines', default=[]) | flatten | unique }}
  when: bramble_lines | length > 0
  run_once: true
