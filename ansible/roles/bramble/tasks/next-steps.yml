---
# The end of site.yml: where to look, and how to inject a first fault. Runs on one node, and changes nothing.

- name: Summarize the monitoring
  ansible.builtin.include_role:
    name: monitoring
    tasks_from: summary

- name: Show the next steps
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  vars:
    bramble_lines: >-
      {{ ['The cluster "' ~ bramble_cluster ~ '" is running.', ''] + bramble_places + ['']
         + (bramble_tour if bramble_nodes | length > 2 else []) + (bramble_by_hand if bramble_nodes | length > 1 else bramble_alone) }}
    bramble_places: >-
      {{ monitoring_summary
         + ['Console: http://' ~ bramble_agents.split(',')[0],
            '  To inject faults there, enter the token in ' ~ bramble_keys_path ~ '/agent.token',
            'Keep a copy of ' ~ bramble_keys_path ~ ', since no client can connect without it.'] }}
    bramble_tour:
      - "For a guided tour of six faults (add -K if sudo needs a password):"
      - "  ansible-playbook {{ bramble_inventory_options }}{{ bramble_faults_playbook }}"
      - ""
    bramble_faults_playbook: >-
      {{ 'bramble.cluster.faults' if bramble_is_collection
         else (role_path ~ '/../../faults.yml') | realpath | relpath | quote }}
    # Only a checkout is sure to have the command on this machine.
    bramble_has_command: "{{ bramble_checkout != '' and (bramble_checkout ~ '/node_modules/.bin/bramble') is file }}"
    bramble_prefix: "{{ '  bramble ' if bramble_has_command else '  sudo bramble ' }}"
    bramble_set_up: >-
      {{ ['  export PATH=' ~ (bramble_checkout ~ '/node_modules/.bin') | quote ~ ':"$PATH"', '  . ' ~ (bramble_keys_path ~ '/environment') | quote]
         if bramble_has_command else [] }}
    bramble_by_hand: >-
      {{ ['To delay a node with tc, end that fault, and get a verdict under random faults' ~ (':' if bramble_has_command else ', run on a node:')]
         + bramble_set_up
         + [bramble_prefix ~ 'fault add delay --node ' ~ bramble_ids | last ~ ' --delay 100ms --ttl 5m', bramble_prefix ~ 'fault clear',
            bramble_prefix ~ ('chaos' if bramble_has_command else 'chaos --saved-cluster')] }}
    # A single server has no links to delay.
    bramble_alone: >-
      {{ ['To pause the server as a first fault' ~ (':' if bramble_has_command else ', run on the node:')]
         + bramble_set_up + [bramble_prefix ~ 'fault add pause --ttl 30s'] }}
