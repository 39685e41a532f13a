---
- name: Stop an adopted node from updating its own configuration
  ansible.builtin.systemd:
    name: bramble-members.path
    state: stopped
    enabled: false
  when: bramble_found.adoptable | default(false)

- name: Mark a new node until all its entries are set up
  ansible.builtin.copy:
    content: "site.yml deletes this file once it has set up everything that the inventory declares for this node.\n"
    dest: /etc/bramble/incomplete
    owner: root
    group: root
    mode: "0644"
  when: not bramble_found.begun

# These come before the tokens that replace them. The agent and the gateway notice them without a restart.
- name: Copy the tokens that a rotation retires
  ansible.builtin.copy:
    src: "{{ bramble_keys_path }}/{{ item.name }}"
    dest: "/etc/bramble/{{ item.name }}"
    owner: "{{ item.owner }}"
    group: "{{ item.owner }}"
    mode: "0600"
  no_log: true
  loop:
    - { name: agent.token.retiring, owner: bramble-agent }
    - { name: tokens.json.retiring, owner: bramble-gateway }
  when: (bramble_keys_path ~ '/' ~ item.name) is file

- name: Remove the retired tokens
  ansible.builtin.file:
    path: "/etc/bramble/{{ item }}"
    state: absent
  loop: [agent.token.retiring, tokens.json.retiring]
  when: (bramble_keys_path ~ '/' ~ item) is not file

- name: Copy the second key of a rotation
  ansible.builtin.copy:
    src: "{{ bramble_second }}"
    dest: /etc/bramble/second.key
    owner: bramble
    group: bramble
    mode: "0600"
  no_log: true
  when: bramble_second != ''

- name: Copy the keys
  ansible.builtin.copy:
    src: "{{ bramble_keys_path }}/{{ item.name }}"
    dest: "/etc/bramble/{{ item.name }}"
    owner: "{{ item.owner }}"
    group: "{{ item.owner }}"
    mode: "0600"
  no_log: true
  loop:
    - { name: cluster.key, owner: bramble }
    - { name: observer.key, owner: bramble-agent }
    - { name: agent.token, owner: bramble-agent }
    - { name: client.key, owner: root }
  register: bramble_new_keys

- name: Configure the server, the agent and the client commands
  ansible.builtin.copy:
    content: "{{ item.content | to_nice_json }}\n"
    dest: "/etc/bramble/{{ item.name }}"
    owner: root
    group: root
    mode: "0644"
  loop:
    - { name: server.json, content: "{{ bramble_server_config }}" }
    - { name: agent.json, content: "{{ bramble_agent_config }}" }
    - { name: client.json, content: { servers: "{{ bramble_client_servers }}", keyFile: /etc/bramble/client.key } }
  loop_control:
    label: "{{ item.name }}"
  register: bramble_new_config
  vars:
    # Another order of the same servers must not restart the services.
    bramble_client_servers: >-
      {{ bramble_found.client.servers if bramble_found.client.servers | default([]) | sort == bramble_servers.split(',') | sort
         else bramble_servers.split(',') }}
    bramble_server_config: >-
      {{ {'node': bramble_id, 'listen': bramble_at, 'cluster': bramble_cluster,
          'keyFile': '/etc/bramble/cluster.key', 'allowFaultInjection': bramble_fault_injection | bool}
         | combine({'previousKeyFile': '/etc/bramble/second.key'} if bramble_second != '' else {})
         | combine(bramble_bootstrap) | combine(bramble_advertise) }}
    # A server takes its address from its own entry in `peers`, which does not change when the node moves.
    bramble_advertise: >-
      {{ {'advertise': bramble_at} if 'peers' in bramble_bootstrap
         and bramble_id ~ '=' ~ bramble_at not in bramble_bootstrap.peers else {} }}
    bramble_agent_config:
      node: "{{ bramble_id | string }}"
      listen: "{{ bramble_at.split(':')[0] }}:{{ bramble_agent_port | int }}"
      server: "{{ bramble_at }}"
      agents: "{{ bramble_agents | split(',') }}"
      keyFile: /etc/bramble/observer.key
      tokenFile: /etc/bramble/agent.token
    # A server reads `peers` or `join` only while its data directory is empty, so a member keeps the value that it started with.
    # But the `peers` found a cluster whenever all of them are empty, so once the cluster has any other node, they must join instead.
    # A new node joins an existing cluster; without one, all nodes form it together. A server that still waits for that gets the
    # current list, because it may be waiting for a node that has left the inventory.
    bramble_bootstrap: >-
      {{ {'join': bramble_found.config.join} if bramble_found.begun and 'join' in bramble_found.config
         else {'join': bramble_servers.split(',') | reject('eq', bramble_at) | list} if bramble_has_grown
         else {'peers': bramble_found.config.peers} if bramble_found.begun and 'peers' in bramble_found.config
         else {'join': bramble_members | map(attribute='address')} if bramble_members | length > 0
         else {'peers': bramble_ids | zip(bramble_servers | split(',')) | map('join', '=')} }}
    bramble_has_grown: >-
      {{ bramble_found.begun and 'peers' in bramble_found.config and bramble_ids | length > 1
         and bramble_ids | difference(bramble_found.config.peers | map('regex_replace', '=.*', '')) | length > 0 }}

# They include the name that `bramble init` or `bramble join` has saved for this node's clients.
- name: Read the owner's variables for the units
  ansible.builtin.command:
    argv: [grep, -ahsP, '^\s*(#|(?!BRAMBLE_CONFIG=)\w+=)[^\x00]*$', /etc/bramble/client.env]
  register: bramble_client_variables
  changed_when: false
  failed_when: false
  check_mode: false

- name: Point the units of the recipes at the client configuration
  ansible.builtin.copy:
    content: |
      BRAMBLE_CONFIG=/etc/bramble/client.json
      {% for line in bramble_client_variables.stdout_lines %}
      {{ line }}
      {% endfor %}
    dest: /etc/bramble/client.env
    owner: root
    group: root
    mode: "0644"

- name: Remove a revoked key
  ansible.builtin.file:
    path: /etc/bramble/second.key
    state: absent
  when: bramble_second == ''

- name: Make the keys and the configuration durable before a server uses them
  ansible.builtin.include_role:
    name: base
    tasks_from: sync
