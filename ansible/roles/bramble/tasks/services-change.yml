---
# Plans the changes of all nodes, and unless this is check mode, makes them one turn at a time.

- name: Find what would change on each node
  ansible.builtin.import_tasks: units.yml
  vars:
    bramble_step_name: find what would change
    bramble_request:
      action: survey
      declaration: "{{ bramble_declaration }}"
      is_installed: "{{ bramble_found.version != '' }}"
      is_new: "{{ bramble_is_new }}"

- name: Record what would change
  ansible.builtin.set_fact:
    bramble_changes: "{{ bramble_result.survey }}"

- name: Put the nodes with outdated units in order
  ansible.builtin.include_tasks: order.yml
  when: bramble_targets | length > 0
  vars:
    bramble_targets: "{{ bramble_nodes | map('extract', hostvars, 'bramble_changes') | selectattr('has_outdated') | map(attribute='host') | list }}"

- name: Put the changes in order
  ansible.builtin.import_tasks: units-call.yml
  vars:
    bramble_step_name: put the changes in order
    bramble_request:
      action: schedule
      surveys: "{{ bramble_nodes | map('extract', hostvars, 'bramble_changes') | list }}"
      order: "{{ bramble_order | default([]) }}"
  run_once: true

- name: Record the plan
  ansible.builtin.set_fact:
    bramble_plan: "{{ bramble_result }}"
  run_once: true

- name: Show the plan
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  vars:
    bramble_lines: "{{ bramble_plan.lines + bramble_plan.warnings + bramble_plan.messages }}"
  failed_when: bramble_plan.must_stop
  when: bramble_lines | length > 0
  run_once: true

- name: Make the changes
  when: not ansible_check_mode
  block:
    # This ends on all nodes before the first turn, so that a folder's saves can follow a new address.
    - name: Disable the units that have left the inventory
      ansible.builtin.include_tasks: units.yml
      vars:
        bramble_request: { action: remove, declaration: "{{ bramble_declaration }}" }
      when: bramble_changes.has_removals

    - name: Change one unit on one node at a time
      ansible.builtin.include_tasks: services-turn.yml
      loop: "{{ bramble_plan.turns }}"
      loop_control:
        loop_var: bramble_turn
        label: "{{ bramble_turn.unit | default('outdated units') }} on {{ bramble_turn.host }}"

    - name: Complete the changes, or undo the one that has failed
      ansible.builtin.import_tasks: units.yml
      vars:
        bramble_step_name: complete the changes, or undo one that has failed
        bramble_request:
          action: finish
          declaration: "{{ bramble_declaration }}"
          failed_turn: "{{ bramble_failed_turn }}"
          is_new: "{{ bramble_is_new }}"

    - name: Record the entries that a new node cannot run yet
      ansible.builtin.set_fact:
        bramble_missing_lines: "{{ bramble_missing_lines | default([]) + bramble_result.missing }}"
      when: bramble_result.missing | default([]) | length > 0

- name: Report the services, unless the playbook ends with that
  ansible.builtin.include_tasks: services-report.yml
  when: bramble_failed_turn | length > 0 or not bramble_reports_last | default(false)

- name: Stop at the turn that has failed
  ansible.builtin.fail:
    msg: "{{ bramble_message }}"
  vars:
    bramble_lines: "{{ bramble_failed_turn.messages }}"
  when: bramble_failed_turn | length > 0
  run_once: true
