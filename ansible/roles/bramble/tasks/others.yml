---
# Waits until every node but `bramble_stops` (by default this one) is healthy, or fails with the cause. That node may be unhealthy,
# because its restart may be the repair. Only for a cluster of three or more. Changes nothing, so it also runs in check mode.

- name: Check that the cluster can lose the node
  vars:
    bramble_spared: "{{ bramble_stops | default(inventory_hostname) }}"
    bramble_observer: "{{ bramble_nodes | reject('eq', bramble_spared) | first }}"
  block:
    # The node itself may be cut off from the others.
    - name: Wait until the other nodes are healthy
      ansible.builtin.command:
        argv: >-
          {{ [hostvars[bramble_observer].bramble_program | default('bramble'), 'may-stop', bramble_ids | join(',')]
             + ([hostvars[bramble_spared].bramble_id | string] if bramble_spared else []) }}
      environment: "{{ bramble_client }}"
      delegate_to: "{{ bramble_observer }}"
      check_mode: false
      register: bramble_others
      changed_when: false
      until: bramble_others.rc == 0
      retries: "{{ bramble_patience | int }}"
      delay: 1
  rescue:
    - name: Report the unhealthy nodes
      ansible.builtin.fail:
        msg: >-
          {{ ['The cluster cannot lose ' ~ bramble_spared ~ ', so it was not stopped.' if bramble_spared else 'The cluster is not healthy.']
             + (bramble_others.stdout | default('{}', true) | from_json).obstacles | default([bramble_others.stderr | default('')])
             + ['sudo bramble status names the remedy. Fix the cause and run the same playbook again.'] }}
