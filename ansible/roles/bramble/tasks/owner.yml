---
# Runs the owner's tasks. On a new node, their failure costs only the services that need them, so that a recovery continues.

- name: Run the owner's tasks, and handle a failure
  block:
    # Otherwise one node's failure would also end the tasks of the others.
    - name: Run the tasks of bramble_tasks
      ansible.builtin.include_tasks:
        file: "{{ bramble_tasks_path }}"
        apply:
          any_errors_fatal: false
  rescue:
    - name: Stop at the failure, unless the node is new
      ansible.builtin.fail:
        msg: A task of {{ bramble_tasks_path }} has failed, so no service was changed. Fix the cause and run the playbook again.
      when: not bramble_is_new

    - name: Record the failure for the final report
      ansible.builtin.set_fact:
        bramble_missing_lines:
          - >-
            Warning: {{ inventory_hostname }}: the task "{{ ansible_failed_task.name | default('') }}" of {{ bramble_tasks_path }}
            has failed, so the later ones did not run. Its error is further up.
