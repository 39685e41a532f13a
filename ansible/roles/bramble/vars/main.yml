---
# Internal. survey.yml sets the facts `bramble_found`, `bramble_id` and `bramble_at`.

# The repository that contains this role, or '' in an installed collection.
bramble_checkout: "{{ (role_path ~ '/../../..') | realpath if (role_path ~ '/../../../agent/package.json') is file else '' }}"
bramble_own_version: >-
  {{ (lookup('ansible.builtin.file', bramble_checkout ~ '/agent/package.json') | from_json).version if bramble_checkout
     else (lookup('ansible.builtin.file', role_path ~ '/../../MANIFEST.json') | from_json).collection_info.version
     if (role_path ~ '/../../MANIFEST.json') is file
     else (lookup('ansible.builtin.file', role_path ~ '/../../galaxy.yml') | from_yaml).version }}
bramble_is_collection: "{{ (role_path ~ '/../../MANIFEST.json') is file }}"
# The options with which a command in a message finds this inventory.
bramble_inventory_options: >-
  {{ '' if ansible_inventory_sources | map('realpath') | list == query('ansible.builtin.config', 'DEFAULT_HOST_LIST') | flatten | map('realpath') | list
     else ansible_inventory_sources | map('quote') | map('regex_replace', '^(.+)$', '-i \1 ') | join }}

# Paths on the controller may be relative or start with ~.
bramble_base: "{{ playbook_dir if bramble_checkout else inventory_dir }}"
bramble_keys_path: "{{ [bramble_base, bramble_keys | trim | expanduser] | path_join | realpath }}"
bramble_keys_outside_inventory: >-
  {{ bramble_keys_path | basename is match('[.]') or bramble_keys_path | dirname not in ansible_inventory_sources | map('realpath') }}
bramble_packages_url: "{{ bramble_packages | trim | regex_replace('/+$', '') if bramble_packages | trim is match('https?://') else '' }}"
bramble_packages_path: >-
  {{ ((bramble_checkout or inventory_dir) ~ '/dist/downloads' if bramble_packages_url
      else [bramble_base, bramble_packages | trim | expanduser] | path_join) | realpath }}

bramble_architectures: [arm64, amd64]
bramble_installs: >-
  {{ (bramble_found.version == '' or bramble_needs_package | default(false)) and bramble_found.architecture in bramble_architectures }}
bramble_package_version: "{{ bramble_version | string | trim | regex_replace('^v', '') }}"
bramble_package: "{{ bramble_packages_path }}/bramble_{{ bramble_package_version }}_{{ bramble_found.architecture }}.deb"
bramble_cache: /var/cache/bramble
# Where a package is unpacked, so that its program can run without being installed.
bramble_trial: /var/cache/bramble-trial
# The program that plans a rolling change. program.yml replaces it.
bramble_program: bramble

# The previous release. These playbooks manage no older one, and a rolling upgrade begins at it.
bramble_oldest_version: 0.16.0
# The lowest cluster version at which the program serves, which is also the highest that the previous release supports.
bramble_cluster_version_min: 6
bramble_is_raised_past_package: >-
  {{ bramble_package_version == bramble_oldest_version and bramble_package_version != bramble_own_version
     and bramble_versions.version | int > bramble_cluster_version_min }}

bramble_nodes: "{{ groups[bramble_group] | default([]) }}"
bramble_ids: >-
  {% set ids = [] %}{% for host in bramble_nodes %}{% set _ = ids.append(hostvars[host].bramble_id | default(host)) %}{% endfor %}{{ ids }}
bramble_wanted_id: >-
  {{ (bramble_name | default('', true) | string | trim
      or (inventory_hostname if inventory_hostname is match('[0-9.]+$') else inventory_hostname.split('.')[0])
      | lower | regex_replace('[._]', '-')) | string }}

# The address in the inventory, else the one that the node has in its cluster, else the one that SSH reached.
bramble_ip: >-
  {{ bramble_address | default('', true) | trim
     or ([ansible_ssh_host | default(''), ansible_host | default(inventory_hostname)] | map('trim') | select('match', '[0-9.]+$') | list
         + [bramble_member_address, bramble_reached_address, (ansible_facts.default_ipv4 | default({})).address | default('')]
         + bramble_own_addresses) | select('match', '[0-9.]+$') | first | default('') }}
# Empty if the node is in no cluster yet, or no longer has the address that it had there.
bramble_member_address: >-
  {{ bramble_configured_address if bramble_found.begun and bramble_configured_address in bramble_own_addresses else '' }}
bramble_configured_address: "{{ bramble_found.config.listen | default('') | regex_replace(':.*', '') }}"
bramble_own_addresses: "{{ (bramble_found.addresses | default(bramble_configured_address)).split() | select('search', '[.]') | list }}"
# SSH_CONNECTION has the client's address and port, then the node's. A .local name often resolves to IPv6.
bramble_reached_address: "{{ (bramble_connection.stdout | default('', true)).split(' ')[2] | default('') }}"

bramble_addresses: "{{ bramble_nodes | map('extract', hostvars, 'bramble_at') | map('regex_replace', ':.*', '') | list }}"
bramble_servers: "{{ bramble_nodes | map('extract', hostvars, 'bramble_at') | join(',') }}"
bramble_agents: "{{ bramble_addresses | map('regex_replace', '$', ':' ~ bramble_agent_port | int) | join(',') }}"
# The environment for `bramble` as root on a node. It lists all servers, so that the command finds the leader.
bramble_client:
  BRAMBLE_SERVERS: "{{ bramble_servers }}"
  BRAMBLE_KEY_FILE: /etc/bramble/client.key
  BRAMBLE_AGENTS: "{{ bramble_agents }}"
  BRAMBLE_AGENT_TOKEN_FILE: /etc/bramble/agent.token
# The key that servers accept in addition to cluster.key during a rotation, or ''. Both files exist only after an
# interrupted step, and then no server has previous.key yet.
bramble_second: "{{ [bramble_keys_path ~ '/next.key', bramble_keys_path ~ '/previous.key'] | select('file') | first | default('') }}"

# bramble_gateway_listen as HOST:PORT, also if it has only one of the two.
bramble_gateway_at: >-
  {{ bramble_gateway_listen | default('127.0.0.1', true) | string | trim | regex_replace('^([0-9]+)$', '127.0.0.1:\1')
     | regex_replace('^([^:]+)$', '\1:7780') }}
bramble_gateway_port: "{{ bramble_gateway_at.rsplit(':', 1)[1] }}"
bramble_gateway_has_tls: "{{ bramble_gateway_certificate | default('', true) != '' }}"

bramble_backup_target: "{{ bramble_backup_copy_to | default('', true) | trim }}"
bramble_backup_state: /var/lib/bramble-backup

# A list may be null, as when all its entries are commented out.
bramble_declaration:
  host: "{{ inventory_hostname }}"
  vip: "{{ bramble_vips or [] }}"
  failover: "{{ bramble_services or [] }}"
  work: "{{ bramble_workers or [] }}"
  # One of these may be a misspelt list. Owners also keep a single address or name in a variable such as bramble_vip,
  # and their machines' addresses in bramble_ips.
  variables: "{{ query('ansible.builtin.varnames', '^.{10,18}$') | difference(bramble_single_values + bramble_address_lists) }}"
bramble_single_values: >-
  {% set names = [] %}{% for name in query('ansible.builtin.varnames', '^bramble_(vip|service|worker)[0-9]?$')
  if query('ansible.builtin.vars', name, default=[])[0] is string %}{% set _ = names.append(name) %}{% endfor %}{{ names }}
bramble_address_lists: >-
  {% set names = [] %}{% for name in query('ansible.builtin.varnames', '^bramble_([^v]?ips|vps)$')
  if query('ansible.builtin.vars', name, default=[]) | flatten | select('mapping') | selectattr('address', 'defined') | list | length == 0
  %}{% set _ = names.append(name) %}{% endfor %}{{ names }}
# Whether a check or a probe runs `host`.
bramble_uses_host: >-
  {% set entries = (bramble_vips or []) + (bramble_services or []) %}{{
  (entries | map(attribute='check', default='') | list + entries | map(attribute='probe', default='') | list)
  | map('string') | select('match', 'host ') | list | length > 0 }}
# The names of those entries' units.
bramble_declared: >-
  {% set units = [] %}{% for template in ['vip', 'failover', 'work'] %}{% for entry in bramble_declaration[template] %}{%
  set _ = units.append('bramble-' ~ template ~ '@' ~ entry['address' if template == 'vip' else 'name'] ~ '.service')
  %}{% endfor %}{% endfor %}{{ units }}
bramble_tasks_path: >-
  {{ [inventory_dir | default(playbook_dir, true), bramble_tasks | trim | expanduser] | path_join if bramble_tasks | default('', true) | trim else '' }}
# A node is new from its first start, or from a restore, until a play has set up all its entries. configure.yml marks it.
bramble_is_new: "{{ not bramble_found.begun or bramble_found.incomplete }}"
bramble_only_warns: "{{ bramble_force_restart | bool or bramble_recovers | default(false) }}"
# `bramble_lines` as a message. The YAML output would break a list's long lines, and with them the commands in them.
bramble_message: >-
  {{ bramble_lines | join(bramble_newline) ~ bramble_newline if lookup('ansible.builtin.config', 'result_format',
     plugin_type='callback', plugin_name='default', errors='ignore') == 'yaml' else bramble_lines }}
bramble_newline: "\n"
# How long faults.yml holds a fault at a terminal unless Enter is pressed, and how long without a terminal.
bramble_attended_seconds: 300
bramble_unattended_seconds: 30
bramble_terminal_script: ["{{ ansible_playbook_python }}", "{{ role_path }}/files/demonstration/terminal.py"]
bramble_workload_folder: /run/bramble-demonstration
# The result of the last units-call.yml, which is empty if that was skipped.
bramble_result: "{{ bramble_units.stdout | default('{}', true) | from_json }}"
