---
# Computed; not for the inventory. `bramble_found` and `bramble_at` come from preflight.yml.
bramble_package: "{{ bramble_packages }}/bramble_{{ bramble_version }}_{{ bramble_found.architecture }}.deb"
bramble_cache: /var/cache/bramble
# Empty where the node is in no cluster yet, or has lost the address that it had there.
bramble_member_address: >-
  {{ bramble_configured_address if bramble_found.begun and bramble_configured_address
     in bramble_own_addresses else '' }}
bramble_configured_address: "{{ bramble_found.config.listen | default('') | regex_replace(':.*', '') }}"
bramble_own_addresses: "{{ (bramble_found.addresses | default(bramble_configured_address)).split() | select('search', '[.]') }}"
# SSH_CONNECTION: the client's address and port, then the node's.
bramble_reached_address: "{{ (bramble_connection.stdout | default('', true)).split(' ')[2] | default('') }}"
bramble_servers: "{{ groups['bramble'] | map('extract', hostvars, 'bramble_at') | join(',') }}"
bramble_agents: >-
  {{ groups['bramble'] | map('extract', hostvars, 'bramble_at')
     | map('regex_replace', ':.*', ':' ~ bramble_agent_port) | join(',') }}
# For `bramble` on a node, as root: a client's rights, and all servers, so that it finds the leader on any node.
bramble_client:
  BRAMBLE_SERVERS: "{{ bramble_servers }}"
  BRAMBLE_KEY_FILE: /etc/bramble/client.key
  BRAMBLE_AGENTS: "{{ bramble_agents }}"
  BRAMBLE_AGENT_TOKEN_FILE: /etc/bramble/agent.token
# The key that servers accept beside cluster.key while it changes (rotate-keys.yml); empty: none. Both files are there only
# where that was stopped half way, and then no server has the one before yet.
bramble_second: "{{ [bramble_keys ~ '/next.key', bramble_keys ~ '/previous.key'] | select('file') | first | default('') }}"
