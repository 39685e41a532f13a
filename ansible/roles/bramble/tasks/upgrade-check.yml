---
# The check before an upgrade. It refuses what this release cannot take over, says what to do, and changes no setting. A new case
# is a row below, or a rule in node-manager/upgrade/check.ts.
#
# Every playbook checks the rows, since none can manage such a node or inventory. Only upgrade.yml, which sets
# `bramble_needs_package`, replaces a node's program, so only it lets the new program check the node.

# upgrade.yml replaces an older release on all nodes at once, if the owner has stopped every server.
- name: Record whether an older cluster is stopped for its upgrade
  ansible.builtin.set_fact:
    bramble_is_stopped: >-
      {{ bramble_needs_package | default(false)
         and bramble_all | selectattr('active', 'search', 'bramble ') | list | length == 0
         and bramble_all | map(attribute='version') | select | select('version', bramble_oldest_version, '<') | list | length > 0 }}
  vars:
    bramble_all: "{{ bramble_nodes | map('extract', hostvars, 'bramble_found') | list }}"

- name: Read the cluster version if the previous release is to be installed
  ansible.builtin.include_tasks: cluster-version.yml
  when: bramble_package_version == bramble_oldest_version

# The check runs the program before apt has installed the package's dependencies.
- name: Install the library that the program needs
  ansible.builtin.include_role:
    name: base
    tasks_from: apt
  vars:
    base_apt:
      purpose: install libatomic1
      name: libatomic1
  when: bramble_needs_package | default(false) and bramble_found.build != bramble_build

- name: Let the new program check the node
  when: bramble_needs_package | default(false) and bramble_found.build != bramble_build and bramble_is_new_enough
  check_mode: false
  vars:
    bramble_is_new_enough: "{{ bramble_package_version is version(bramble_oldest_version, '>=') and not bramble_is_raised_past_package }}"
  block:
    - name: Copy the package for the check
      ansible.builtin.copy:
        src: "{{ bramble_package }}"
        dest: "{{ bramble_trial }}/"
        owner: root
        group: root
        mode: "0600"
        directory_mode: "0700"
      changed_when: false

    # The check must read the files as the package's migration leaves them, so that runs first. The installed program reads
    # the same text from a converted file.
    - name: Run the new program's check # noqa: command-instead-of-module
      ansible.builtin.shell:
        cmd: |
          dpkg-deb --extract {{ bramble_package | basename | quote }} . || exit 1
          {{ '' if ansible_check_mode else 'systemctl daemon-reload' }}
          usr/bin/bramble version >/dev/null || exit 1
          {{ '' if ansible_check_mode else 'usr/bin/bramble convert-files 2>&1' }}
          usr/bin/bramble check-upgrade {{ bramble_oldest_version }} {{ '--stopped' if bramble_is_stopped else '' }}
        chdir: "{{ bramble_trial }}"
      environment: "{{ bramble_client }}"
      register: bramble_trial_result
      changed_when: false
      failed_when: false

    # The output has the conversion's notes and, if the check has run, its findings as a last line of JSON.
    - name: Name the converted files
      ansible.builtin.debug:
        msg: "{{ bramble_message }}"
      when: bramble_lines | length > 0
      changed_when: true
      vars:
        bramble_output: "{{ bramble_trial_result.stdout_lines | default([]) }}"
        bramble_lines: "{{ bramble_output[:-1] if bramble_trial_result.rc | default(1) == 0 else bramble_output }}"
  always:
    - name: Remove the copy
      ansible.builtin.import_tasks: program-remove.yml

- name: Check that this release can take the node and the inventory over
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  when: bramble_refusals | length > 0 or bramble_findings | length > 0
  failed_when: bramble_must_stop
  vars:
    bramble_cases:
      - applies: "{{ bramble_found.version != '' and bramble_found.version is version(bramble_oldest_version, '<') and not bramble_is_stopped }}"
        text: >-
          The node has bramble {{ bramble_found.version }}, but these playbooks need {{ bramble_oldest_version }} or later. First run
          upgrade.yml of release {{ bramble_oldest_version }}. Or stop the whole cluster, and then run this release's upgrade.yml.
          To stop it, run on every node: sudo systemctl stop 'bramble-*@*' bramble-gateway bramble-agent bramble
      - applies: "{{ bramble_installs and bramble_package_version is version(bramble_oldest_version, '<') }}"
        text: >-
          bramble_version is {{ bramble_package_version }}, but these playbooks install only {{ bramble_oldest_version }} or later.
          Delete the variable to install {{ bramble_own_version }}.
      - applies: "{{ bramble_installs and bramble_is_raised_past_package }}"
        text: >-
          bramble_version is {{ bramble_package_version }}, which supports only cluster version {{ bramble_cluster_version_min }}. The
          cluster version was raised, so its server would refuse to start. Delete the variable to install {{ bramble_own_version }}.
      - applies: "{{ bramble_trial_result.rc | default(0) != 0 }}"
        text: >-
          The program of {{ bramble_package | basename }} cannot check the node: {{ bramble_trial_result.stderr | default('') }}
    bramble_refusals: "{{ bramble_cases | selectattr('applies') | map(attribute='text') | list }}"
    bramble_findings: "{{ bramble_trial_result.stdout_lines[-1] | from_json if bramble_trial_result.rc | default(1) == 0 else [] }}"
    bramble_must_stop: "{{ bramble_refusals | length > 0 or not bramble_force_restart | bool }}"
    bramble_lines: >-
      {{ [('Stopped at ' if bramble_must_stop else 'WARNING for ') ~ inventory_hostname ~ ':'] + bramble_refusals + bramble_findings
         + (['Nothing was upgraded or restarted. Fix the cause and run the playbook again.'] if bramble_must_stop else []) }}
