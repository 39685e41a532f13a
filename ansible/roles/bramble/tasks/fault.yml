---
# One step of the demonstration. `bramble_fault` is an entry of files/demonstration/faults.yml.

- name: Show one fault
  vars:
    # ready.yml has registered the status.
    bramble_leader: "{{ (bramble_quorum.stdout | from_json).leader }}"
    bramble_target: "{{ bramble_leader if bramble_fault.target == 'leader' else bramble_ids | difference([bramble_leader]) | sort | last }}"
    bramble_heading: "Fault {{ ansible_loop.index }} of {{ ansible_loop.length }}: {{ bramble_fault.title }}"
    # A release without --clients exits with 2, and a cluster that refuses the fault with 4.
    bramble_is_skipped: "{{ bramble_fault.needs_netem | default(false) and bramble_injected.rc in [2, 4] }}"
    bramble_wrapped: >-
      {{ (bramble_paragraphs | select | join(bramble_newline) | replace('{node}', bramble_target)
          | wordwrap(72, break_long_words=false, break_on_hyphens=false)).splitlines() }}
  block:
    # Without a terminal, the playbook clears the fault well before it would expire.
    - name: Inject the fault
      ansible.builtin.command:
        cmd: >-
          bramble fault add {{ bramble_fault.fault }} --node {{ bramble_target }} --json
          --ttl {{ bramble_attended_seconds if bramble_terminal else bramble_unattended_seconds | int + 60 }}s
      environment: "{{ bramble_client }}"
      register: bramble_injected
      changed_when: false
      failed_when: bramble_injected.rc != 0 and not bramble_is_skipped

    - name: Skip the fault
      ansible.builtin.debug:
        msg: "{{ bramble_message }}"
      vars:
        bramble_lines: "{{ [bramble_heading ~ ' (skipped)', ''] + bramble_wrapped }}"
        bramble_paragraphs: >-
          {{ ['The cluster refuses this fault. It needs netem in the kernel of each node (the module sch_netem), or else bramble_fault_injection.',
              (bramble_injected.stderr_lines | last | from_json).error] if bramble_injected.rc == 4
             else ['A node runs a release that lacks this fault. upgrade.yml installs the new one.'] }}
      when: bramble_is_skipped

    - name: Record the skipped fault
      ansible.builtin.set_fact:
        bramble_skipped: "{{ bramble_skipped + [bramble_fault.title] }}"
      when: bramble_is_skipped

    - name: Explain and hold the fault
      when: not bramble_is_skipped
      vars:
        bramble_active: "{{ bramble_injected.stdout_lines | first | from_json }}"
      block:
        # The write waits for a new leader, so that the list shows it.
        - name: Write a key, and list the members
          ansible.builtin.shell:
            cmd: bramble kv put demonstration {{ bramble_fault.title | quote }} --timeout 30s >/dev/null && bramble members list
          environment: "{{ bramble_client }}"
          register: bramble_during
          changed_when: false
          when: not bramble_fault.needs_netem | default(false)

        - name: Say what to watch
          ansible.builtin.debug:
            msg: "{{ bramble_message }}"
          vars:
            bramble_lines: >-
              {{ [bramble_heading, ''] + (bramble_during.stdout_lines + [''] if bramble_during.stdout_lines is defined else []) + bramble_wrapped }}
            bramble_paragraphs:
              - "{{ bramble_fault.what }}{{ ' The kernel does that, with ' ~ bramble_active.hand ~ '.' if bramble_active.hand in ['tc', 'nft'] else '' }}"
              - >-
                Look at "{{ bramble_fault.look.panels | join('" and "') }}" on the {{ bramble_fault.look.dashboard }} dashboard{{
                ': ' ~ monitoring_in_use.grafana ~ '/d/bramble-' ~ bramble_fault.look.dashboard | lower ~ '?from=now-15m&to=now'
                if monitoring_in_use.grafana else ' if you have Grafana, or at the console: http://' ~ bramble_agents.split(',')[0] }}
              - "{{ 'Sign in with ' ~ monitoring_in_use.grafana_login if monitoring_in_use.grafana and bramble_is_first_shown else '' }}"
              - "Expect within half a minute: {{ bramble_fault.expect }}"
              - "{{ bramble_fault.alerts | default('') if bramble_terminal and monitoring_in_use.prometheus else '' }}"
              - "{{ 'The fault ends by itself after five minutes, even after Ctrl-C.' if bramble_terminal else '' }}"
            bramble_is_first_shown: "{{ ansible_loop.index0 == bramble_skipped | length }}"

        - name: Hold the fault until Enter
          ansible.builtin.command:
            argv: "{{ bramble_terminal_script + ['wait', bramble_terminal.pid, bramble_terminal.path, bramble_attended_seconds | string] }}"
          delegate_to: localhost
          become: false
          vars:
            ansible_become: false
          changed_when: false
          when: bramble_terminal | length > 0

        - name: Hold the fault for half a minute
          ansible.builtin.wait_for:
            timeout: "{{ bramble_unattended_seconds }}"
          when: bramble_terminal | length == 0

        # The exit code is 1 if the fault has expired.
        - name: Clear the fault
          ansible.builtin.command:
            cmd: bramble fault clear {{ bramble_active.id }}
          environment: "{{ bramble_client }}"
          register: bramble_cleared
          changed_when: false
          failed_when: bramble_cleared.rc not in [0, 1]

        - name: Wait until the cluster is healthy
          ansible.builtin.include_tasks: ready.yml
