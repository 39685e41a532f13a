---
# Waits until `bramble_node` (by default this node) is ready and the cluster is healthy, or fails with the cause.
# Changes nothing, so it also runs in check mode.

- name: Check the node and the cluster
  vars:
    bramble_waits_for: "{{ bramble_node | default(inventory_hostname) }}"
    bramble_url: "http://{{ hostvars[bramble_waits_for].bramble_at | regex_replace(':.*', '') }}:{{ bramble_agent_port | int }}/readyz"
  block:
    # The unit is starting until the server has recovered its data and sent READY=1. That may take minutes, so only the unit's
    # start timeout limits this wait. It also ends when the server exits, because the next attempt has another invocation ID.
    - name: Wait while the server recovers its data # noqa: command-instead-of-module risky-shell-pipe
      ansible.builtin.shell:
        cmd: |
          show() { systemctl show --property="$1" --value bramble; }
          # After a boot, the start is queued until the network is up.
          while test "$(show SubState)" = dead && test -n "$(show Job)"; do sleep 1; done
          attempt=$(show InvocationID)
          while show SubState | grep -q ^start && test "$(show InvocationID)" = "$attempt"; do sleep 1; done
      check_mode: false
      changed_when: false

    # Ready means that the server has caught up and knows a leader.
    - name: Wait for /readyz
      ansible.builtin.uri:
        url: "{{ bramble_url }}"
        timeout: 5
        use_proxy: false
      check_mode: false
      register: bramble_ready
      until: bramble_ready.status == 200
      retries: "{{ bramble_patience | int }}"
      delay: 1

    - name: Wait until every node of the inventory is a reachable voter
      ansible.builtin.command:
        cmd: bramble status --json
      environment: "{{ bramble_client }}"
      check_mode: false
      register: bramble_quorum
      changed_when: false
      # At 1, the command still prints the status.
      failed_when: bramble_quorum.rc not in [0, 1]
      until: >-
        bramble_quorum.stdout != '' and (bramble_quorum.stdout | from_json).leader is not none
        and (bramble_quorum.stdout | from_json).members | selectattr('voter') | selectattr('reachable')
        | map(attribute='id') | sort == bramble_ids | sort
        and (bramble_quorum.stdout | from_json).members | length == bramble_ids | length
      retries: "{{ bramble_patience | int }}"
      delay: 1
  rescue:
    - name: Read the end of the server's journal
      ansible.builtin.command:
        cmd: journalctl _SYSTEMD_UNIT=bramble.service --lines=12 --output=cat --no-pager
      check_mode: false
      register: bramble_journal
      changed_when: false
      failed_when: false

    - name: Report the cause
      ansible.builtin.fail:
        msg: "{{ bramble_causes + [bramble_advice | default('Fix the cause and run the same playbook again.')] }}"
      vars:
        bramble_causes: >-
          {{ [bramble_waits_for ~ ' is not ready.',
              '/readyz: ' ~ (bramble_ready.json.problem | default(bramble_ready.msg, true)),
              'its journal: ' ~ bramble_journal.stdout, bramble_firewall_hint] if bramble_ready.status != 200
             else [bramble_waits_for ~ ' cannot query the cluster: ' ~ bramble_quorum.stderr | default('', true), bramble_firewall_hint]
             if not bramble_quorum.stdout | default('')
             else [bramble_waits_for ~ ' is ready, but the cluster is not healthy.'] + (bramble_missing | select | list) }}
        bramble_firewall_hint: >-
          If the servers are running, a firewall may block UDP port {{ bramble_port }}. Allow it on every node, or set
          bramble_open_firewall: true for ufw.
        # These are also evaluated if there was no response.
        bramble_response: "{{ bramble_quorum.stdout | default('{}', true) | from_json }}"
        bramble_seen: "{{ bramble_response.members | default([]) }}"
        bramble_unreachable: "{{ bramble_seen | rejectattr('reachable') | map(attribute='id') }}"
        bramble_learners: "{{ bramble_seen | rejectattr('voter') | map(attribute='id') | difference(bramble_unreachable) | sort }}"
        bramble_outside: "{{ bramble_ids | difference(bramble_seen | map(attribute='id')) | sort }}"
        bramble_unlisted: "{{ bramble_seen | map(attribute='id') | difference(bramble_ids) | sort }}"
        bramble_missing:
          - "{{ '' if bramble_response.leader | default('') else 'There is no leader.' }}"
          - "{{ 'Unreachable: ' ~ bramble_unreachable | join(', ') ~ '. ' ~ bramble_firewall_hint if bramble_unreachable else '' }}"
          - "{{ 'Still learners: ' ~ bramble_learners | join(', ') if bramble_learners else '' }}"
          - "{{ 'Not members until site.yml has run: ' ~ bramble_outside | join(', ') if bramble_outside else '' }}"
          - "{{ 'Members that are not in the inventory: ' ~ bramble_unlisted | join(', ') if bramble_unlisted else '' }}"
