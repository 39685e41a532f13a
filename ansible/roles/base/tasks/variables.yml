---
# Runs before the roles set facts, which have the same prefixes as the variables. Needs no connection to the host.

# Only a warning, because the owner may use such a name for a variable of their own.
- name: Warn about unknown variables
  ansible.builtin.debug:
    msg: >-
      WARNING: bramble ignores the unknown variable {{ base_unknown | join(', ') }}. Check the spelling against
      roles/*/meta/argument_specs.yml.
  when: base_unknown | length > 0
  register: base_variables_checked
  vars:
    base_unknown: >-
      {{ hostvars[inventory_hostname] | select('match', '(bramble|monitoring|reboot|restore)_') | reject('in', base_known) | sort }}
    base_known: >-
      {% set names = [] %}{% for role in ['base', 'bramble', 'monitoring']
      %}{% set _ = names.extend(lookup('ansible.builtin.file', role_path ~ '/../' ~ role ~ '/meta/argument_specs.yml')
      | regex_findall('(?m)^ {6}([a-z_]+):')) %}{% endfor %}{{ names }}

- name: Check bramble_firewall_sources
  ansible.builtin.fail:
    msg: bramble_firewall_sources has "{{ base_invalid | first }}". Use an address, a network such as 192.168.1.0/24, or any.
  when: bramble_open_firewall | default(false) | bool and base_invalid | length > 0
  vars:
    base_ipv4: ((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])
    base_invalid: >-
      {{ base_firewall_sources | reject('match', '(any|.*:.*:.*|' ~ base_ipv4 ~ '(/(3[0-2]|[12]?[0-9]|' ~ base_ipv4 ~ '))?)$') | list }}
