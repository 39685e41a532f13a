---
# Refuses a rollback from the build `bramble_from` that would leave a node unable to start. Changes nothing.

- name: Read the cluster version
  ansible.builtin.include_tasks: cluster-version.yml

- name: Check the previous package
  ansible.builtin.fail:
    msg: "{{ (bramble_cases | selectattr('applies') | first).text }}"
  when: bramble_found.build == bramble_from and bramble_found.next == '' and bramble_cases | selectattr('applies') | list | length > 0
  vars:
    bramble_cases:
      - applies: "{{ bramble_found.previous == '' }}"
        text: "{{ inventory_hostname }} has {{ bramble_found.version }} and no previous package to return to."
      - applies: "{{ bramble_found.previous != '' and bramble_found.previous is version(bramble_oldest_version, '<') }}"
        text: >-
          The previous package of {{ inventory_hostname }} is {{ bramble_found.previous }}, but a rollback reaches only
          {{ bramble_oldest_version }}. To return further, reset the nodes, and restore a backup from before the upgrade with that release.
      - applies: "{{ bramble_found.previous_supports is not none and bramble_versions.version | int > bramble_found.previous_supports }}"
        text: >-
          The cluster version was raised to {{ bramble_versions.version }}, and the previous package of {{ inventory_hostname }}
          supports only {{ bramble_found.previous_supports }}, so its server would refuse to start. Nothing was changed.

- name: Look for unrepaired damage
  ansible.builtin.include_tasks: damage.yml

- name: Check that no node has unrepaired damage
  ansible.builtin.fail:
    msg: >-
      There is unrepaired damage on {{ bramble_damaged | join(' and ') }}. The previous release would move all data of such a server
      aside, which can cost the cluster its majority. Nothing was changed. sudo bramble status names the remedy.
  when: bramble_damaged | length > 0

- name: Guard the services
  ansible.builtin.include_tasks: guard.yml
  when: bramble_found.build == bramble_from or bramble_found.next != ''
