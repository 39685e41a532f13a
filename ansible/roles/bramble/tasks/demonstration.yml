---
# The body of faults.yml. Every node runs the workload, because lost responses affect only the clients on other machines
# than the leader. The first node does the rest.

- name: Find Grafana and Prometheus
  ansible.builtin.include_role:
    name: monitoring
    tasks_from: addresses
  run_once: true

- name: Look for a terminal
  ansible.builtin.set_fact:
    bramble_terminal: "{{ lookup('ansible.builtin.pipe', bramble_terminal_script | map('quote') | join(' ') ~ ' find $PPID') | from_json }}"
    bramble_started_at: "{{ now().timestamp() }}"
    bramble_skipped: []
  run_once: true

- name: Inject the faults under a workload
  block:
    # An interrupted run may have left its workload. SIGTERM goes to the script alone, which then ends its client in order.
    - name: Start a workload of five appends per second on each node # noqa: command-instead-of-module
      ansible.builtin.shell:
        cmd: |
          systemctl stop bramble-demonstration 2>/dev/null
          set -e
          rm -rf {{ bramble_workload_folder }}
          mkdir {{ bramble_workload_folder }}
          cat >{{ bramble_workload_folder }}/workload.py
          systemd-run --quiet --collect --unit=bramble-demonstration --property=KillMode=mixed \
            --setenv=BRAMBLE_SERVERS --setenv=BRAMBLE_KEY_FILE \
            python3 {{ bramble_workload_folder }}/workload.py {{ bramble_agents.split(',')[0] }} {{ bramble_workload_folder }}/result
        stdin: "{{ lookup('ansible.builtin.file', 'demonstration/workload.py') }}"
      environment: "{{ bramble_client }}"
      changed_when: false

    - name: Inject one fault at a time
      ansible.builtin.include_tasks: fault.yml
      run_once: true
      loop: "{{ lookup('ansible.builtin.file', 'demonstration/faults.yml') | from_yaml }}"
      loop_control:
        loop_var: bramble_fault
        label: "{{ bramble_fault.title }}"
        extended: true
  always:
    - name: Stop the workload, which checks its log # noqa: command-instead-of-module
      ansible.builtin.shell:
        cmd: |
          systemctl stop bramble-demonstration 2>/dev/null
          cat {{ bramble_workload_folder }}/result || echo '{"records": 0, "problem": "no result; see journalctl -u bramble-demonstration"}'
          rm -rf {{ bramble_workload_folder }}
      register: bramble_workload
      changed_when: false

- name: Give the verdict
  ansible.builtin.include_tasks: verdict.yml
  run_once: true
