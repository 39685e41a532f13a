---
- name: Run the preflight checks unless the playbook already has
  ansible.builtin.include_tasks: preflight.yml
  when: not bramble_checked | default(false)

- name: Guard the services
  ansible.builtin.include_tasks: guard-site.yml
  when: bramble_found.unsaved | default(false)

- name: Create the keys
  ansible.builtin.include_tasks: keys.yml

# The command also prints the status if it exits with 1, as it does while the cluster cannot write.
- name: Query the cluster's members
  ansible.builtin.command:
    cmd: bramble status --json --timeout 10s
  environment: "{{ bramble_client }}"
  register: bramble_status
  changed_when: false
  failed_when: false
  check_mode: false
  when: bramble_found.running

- name: Record the members
  ansible.builtin.set_fact:
    # A cluster without a leader still exists, so a blank node must join it instead of founding one.
    bramble_members: >-
      {{ (bramble_responses | selectattr('leader') | list + bramble_responses | selectattr('clusterId') | list)
         | map(attribute='members') | first | default([]) }}
    bramble_has_leader: "{{ bramble_responses | selectattr('leader') | list | length > 0 }}"
    # The node changes from here on, so a later use of this role must inspect it again.
    bramble_checked: false
    # What a new node still lacks, for the final report.
    bramble_missing_lines: []
  vars:
    bramble_responses: >-
      {{ bramble_nodes | map('extract', hostvars, 'bramble_status') | map(attribute='stdout', default='') | select
         | map('from_json') | list }}

# The agent injects partitions with nft and delays with tc.
- name: Install the tools that bramble runs
  ansible.builtin.include_role:
    name: base
    tasks_from: packages
  vars:
    base_packages: "{{ bramble_found.missing.split() }}"
  when: bramble_found.missing != ''

- name: Open the firewall
  ansible.builtin.include_role:
    name: base
    tasks_from: firewall
  vars:
    base_firewall:
      profile: bramble
      ports: >-
        {{ [bramble_port | int ~ '/udp', bramble_agent_port | int ~ '/tcp']
           + ([] if bramble_gateway_at is match('127[.]|localhost|.::1') else [bramble_gateway_port ~ '/tcp']) }}
      peers: "{{ bramble_addresses }}"
      clients: true
      address: "{{ bramble_at.split(':')[0] }}"
  when: bramble_open_firewall | default(false) | bool

- name: Install bramble
  ansible.builtin.include_tasks: install.yml
  when: bramble_found.version == ''

- name: Report an available upgrade
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }} stays at {{ bramble_found.version }}. upgrade.yml installs
      {{ bramble_package_version if bramble_package_version != bramble_found.version else 'the new build' }}, one node at a time.
  when:
    - bramble_found.version != ''
    - (bramble_package_version != bramble_found.version if bramble_packages_url else bramble_build not in ['', bramble_found.build])

# Without the package, check mode ends here, because the users that own the files do not exist yet.
- name: Configure and start bramble
  when: bramble_found.version != '' or not ansible_check_mode
  block:
    - name: Configure bramble
      ansible.builtin.include_tasks: configure.yml

    - name: Record whether the server must restart
      ansible.builtin.set_fact:
        bramble_outdated: >-
          {{ bramble_found.running and (bramble_found.outdated.server
             or bramble_new_keys.results[0] is changed or bramble_new_config.results[0] is changed) }}

    # A cluster forms only when all servers have the same peer list, so before that they all restart at once.
    - name: Start the server and the agent
      ansible.builtin.systemd:
        name: "{{ item }}"
        state: "{{ 'restarted' if item == 'bramble' and bramble_outdated and not bramble_found.begun else 'started' }}"
        enabled: true
      loop: [bramble, bramble-agent]

- name: Bring the cluster in line with the inventory
  when: not ansible_check_mode
  block:
    - name: Set up the gateway
      ansible.builtin.include_tasks: gateway.yml

    - name: Update the membership
      ansible.builtin.include_tasks: members.yml
      when: bramble_has_leader
      run_once: true

    - name: Restart services whose configuration changed
      ansible.builtin.include_tasks: restart-all.yml

    - name: Wait until all nodes are ready
      ansible.builtin.include_tasks: ready.yml

    - name: Set up or remove the backup timer
      ansible.builtin.include_tasks: "{{ 'backup.yml' if bramble_backup | bool else 'backup-remove.yml' }}"

- name: Run the owner's tasks
  ansible.builtin.include_tasks: owner.yml
  when: bramble_tasks_path != ''

- name: Set up or remove addresses, services and workers
  ansible.builtin.include_tasks: services.yml

- name: Record that a new node is complete
  ansible.builtin.file:
    path: /etc/bramble/incomplete
    state: absent
  when: bramble_is_new and bramble_missing_lines | length == 0

- name: Name what is left to do, unless the playbook ends with that
  ansible.builtin.include_tasks: left-to-do.yml
  when: not bramble_reports_last | default(false)

- name: Make the changes durable
  ansible.builtin.include_role:
    name: base
    tasks_from: sync
