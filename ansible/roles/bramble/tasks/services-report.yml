---
# Shows each declared service's row in `bramble status`, and repeats the plan's warnings, which have scrolled away by now.

- name: Read the rows
  ansible.builtin.import_tasks: units-call.yml
  vars:
    bramble_step_name: read their state
    bramble_request: { action: report, declaration: "{{ bramble_declaration }}" }

- name: Show the declared services
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  vars:
    bramble_results: "{{ ansible_play_batch | map('extract', hostvars, ['bramble_units', 'stdout']) | map('from_json') | list }}"
    bramble_lines: >-
      {{ (bramble_results | map(attribute='outcomes', default={}) | combine).values() | flatten
         + bramble_results | map(attribute='problems') | flatten + ([] if bramble_failed_turn else bramble_plan.warnings) }}
  when: bramble_lines | length > 0
  run_once: true
