---
# Sets the fact `bramble_versions` on all nodes: the cluster's `version`, and the highest that each member has `supported`.
# Both are empty if no node's program can query the cluster.

- name: Query the cluster version
  ansible.builtin.command:
    cmd: bramble cluster-version --json --timeout 10s
  environment: "{{ bramble_client }}"
  register: bramble_version_query
  changed_when: false
  failed_when: false
  check_mode: false

- name: Record the cluster version
  ansible.builtin.set_fact:
    bramble_versions: >-
      {{ bramble_nodes | map('extract', hostvars) | selectattr('bramble_version_query', 'defined')
         | map(attribute='bramble_version_query') | selectattr('rc', 'eq', 0) | map(attribute='stdout')
         | map('from_json') | selectattr('version') | first | default({'version': none, 'supported': {}}) }}
