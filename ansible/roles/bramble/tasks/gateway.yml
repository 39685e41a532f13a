---
# Sets up the node's gateway, unless the installed version predates it.

- name: Check whether this version has a gateway
  ansible.builtin.stat:
    path: /usr/lib/systemd/system/bramble-gateway.service
  register: bramble_gateway_unit

- name: Configure and start the gateway
  when: bramble_gateway_unit.stat.exists
  vars:
    bramble_gateway_has_certificate: "{{ bramble_gateway_certificate | default('', true) != '' }}"
  block:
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
               {'name': 'gateway.pem', 'from': bramble_gateway_certificate_key}] if bramble_gateway_has_certificate else []) }}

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
             if bramble_gateway_has_certificate else {}) }}

    - name: Choose how the gateway reads requests
      ansible.builtin.include_tasks: gateway-requests.yml

    - name: Start the gateway
      ansible.builtin.systemd:
        name: bramble-gateway
        state: >-
          {{ 'restarted' if bramble_gateway_key.changed or bramble_gateway_new.changed
             or base_drop_in_written.changed or base_drop_in_removed.changed else 'started' }}
        enabled: true
        daemon_reload: true

    # This goes in the environment, because an agent that predates the gateway would reject an unknown configuration key.
    - name: Give the agent the gateway's address
      ansible.builtin.copy:
        content: "BRAMBLE_GATEWAY={{ 'https' if bramble_gateway_has_certificate else 'http' }}://{{ bramble_gateway_local }}\n"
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
