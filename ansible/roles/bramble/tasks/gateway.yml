---
# Sets up the node's gateway.

# A running gateway reloads its tokens and certificate.
- name: Copy the API tokens and the certificate
  ansible.builtin.copy:
    src: "{{ item.from }}"
    dest: "/etc/bramble/{{ item.name }}"
    owner: bramble-gateway
    group: bramble-gateway
    mode: "0600"
  no_log: true
  loop: >-
    {{ [{'name': 'tokens.json', 'from': bramble_keys_path ~ '/tokens.json'}]
       + ([{'name': 'tokens.limits.json', 'from': bramble_keys_path ~ '/tokens.limits.json'}]
          if (bramble_keys_path ~ '/tokens.limits.json') is file else [])
       + ([{'name': 'gateway.crt', 'from': bramble_gateway_certificate},
           {'name': 'gateway.pem', 'from': bramble_gateway_certificate_key}] if bramble_gateway_has_tls else []) }}

- name: Copy the gateway's key
  ansible.builtin.copy:
    src: "{{ bramble_keys_path }}/gateway.key"
    dest: /etc/bramble/gateway.key
    owner: bramble-gateway
    group: bramble-gateway
    mode: "0600"
  no_log: true
  register: bramble_gateway_key

- name: Configure the gateway
  ansible.builtin.copy:
    content: "{{ bramble_gateway_config | to_nice_json }}\n"
    dest: /etc/bramble/gateway.json
    owner: root
    group: root
    mode: "0644"
  register: bramble_gateway_new
  vars:
    bramble_gateway_config: >-
      {{ {'listen': bramble_gateway_at, 'servers': bramble_servers | split(','),
          'keyFile': '/etc/bramble/gateway.key', 'tokens': '/etc/bramble/tokens.json'}
         | combine({'tlsCert': '/etc/bramble/gateway.crt', 'tlsKey': '/etc/bramble/gateway.pem'}
         if bramble_gateway_has_tls else {}) }}

- name: Migrate the gateway's settings
  ansible.builtin.include_role:
    name: base
    tasks_from: migrate
  vars:
    base_migration: gateway

- name: Start the gateway
  ansible.builtin.systemd:
    name: bramble-gateway
    state: "{{ 'restarted' if bramble_gateway_key.changed or bramble_gateway_new.changed or base_migrated.changed else 'started' }}"
    enabled: true
    daemon_reload: true

# Without BRAMBLE_MEMBERS_FILE, which `bramble init` and `bramble join` set, the inventory defines the members.
- name: Read the owner's variables for the agent
  ansible.builtin.command:
    argv: [grep, -ahsP, '^\s*(#|(?!BRAMBLE_(GATEWAY|MEMBERS_FILE)=)\w+=)[^\x00]*$', /etc/bramble/agent.env]
  register: bramble_agent_variables
  changed_when: false
  failed_when: false

- name: Give the agent the gateway's address
  ansible.builtin.copy:
    content: |
      BRAMBLE_GATEWAY={{ 'https' if bramble_gateway_has_tls else 'http' }}://{{ bramble_gateway_local }}
      {% for line in bramble_agent_variables.stdout_lines %}
      {{ line }}
      {% endfor %}
    dest: /etc/bramble/agent.env
    owner: root
    group: root
    mode: "0644"
  register: bramble_agent_environment
  vars:
    bramble_gateway_local: "{{ bramble_gateway_at | regex_replace('^0[.]0[.]0[.]0:', '127.0.0.1:') }}"

- name: Restart the agent if that address changed
  ansible.builtin.systemd:
    name: bramble-agent
    state: "{{ 'restarted' if bramble_agent_environment.changed else 'started' }}"
