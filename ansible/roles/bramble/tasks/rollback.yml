---
# Rolls this node back from the build `bramble_from` to its previous one. Runs on one node at a time.

# current.deb is the last package that was installed completely, so an interrupted upgrade returns to it.
# An interrupted rollback is repeated.
- name: Choose the package to return to
  ansible.builtin.set_fact:
    bramble_back: >-
      {{ ('current' if bramble_found.current != '' else '') if bramble_found.next != ''
         else 'previous' if bramble_found.previous != '' and (bramble_found.build == bramble_from
         or (bramble_found.version == bramble_found.previous and bramble_found.version != bramble_found.current))
         else '' }}

- name: Roll back the node
  when: bramble_back != ''
  block:
    # The earlier program may be unable to plan these moves. The present one may be broken, which only costs a second move.
    - name: Move the node's services to nodes that are done # noqa: ignore-errors
      ansible.builtin.import_tasks: units-call.yml
      vars:
        bramble_request: { action: prepare, rows: {} }
      when: bramble_found.units | default(false) and not ansible_check_mode
      ignore_errors: true

    - name: Install the earlier package
      ansible.builtin.include_tasks: unpack.yml
      vars:
        bramble_file: "{{ bramble_back }}.deb"
        bramble_file_version: "{{ bramble_found[bramble_back] }}"
      when: not ansible_check_mode

    - name: Discard an interrupted upgrade
      ansible.builtin.file:
        path: "{{ bramble_cache }}/next.deb"
        state: absent

    - name: Make the previous package the current one
      ansible.builtin.command:
        cmd: "mv {{ bramble_cache }}/previous.deb {{ bramble_cache }}/current.deb"
        removes: "{{ bramble_cache }}/previous.deb"
      when: bramble_back == 'previous'

    - name: Remove the time of the upgrade
      ansible.builtin.file:
        path: "{{ bramble_cache }}/since"
        state: absent
      when: bramble_back == 'previous'

    - name: Make the rollback durable
      ansible.builtin.include_role:
        name: base
        tasks_from: sync

# After an interrupted run, the package may be installed while the old process still runs.
- name: Restart the node and wait for it
  ansible.builtin.include_tasks: restart.yml
  when: (bramble_back != '' or bramble_found.outdated.server) and not ansible_check_mode

- name: Restart the units that an interrupted run has left on the other program
  ansible.builtin.include_tasks: units.yml
  vars:
    bramble_request: { action: restart }
  when: bramble_back == '' and bramble_found.units | default(false)

- name: Remove the package that a stopped upgrade has unpacked
  ansible.builtin.import_tasks: program-remove.yml
