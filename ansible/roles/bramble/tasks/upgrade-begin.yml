---
# Leaves a cluster that can lose its first node, at a version that the new program serves. Runs on all nodes at once.

- name: Upgrade a stopped cluster
  ansible.builtin.include_tasks: upgrade-stopped.yml
  when: bramble_is_stopped

- name: End the check mode of a stopped cluster
  ansible.builtin.meta: end_play
  when: bramble_is_stopped and ansible_check_mode

- name: Check the cluster, and put the nodes in order
  ansible.builtin.include_tasks: first.yml
  when: not bramble_is_stopped
  vars:
    # An upgrade cannot repair a blank node, which needs site.yml.
    bramble_targets: >-
      {% set hosts = [] %}{% for host in bramble_nodes %}{% set found = hostvars[host].bramble_found %}{%
      if found.version and (found.build != hostvars[host].bramble_build or found.outdated.server)
      %}{% set _ = hosts.append(host) %}{% endif %}{% endfor %}{{ hosts }}

- name: Read the cluster version
  ansible.builtin.include_tasks: cluster-version.yml

# New clients and units cannot use a lower version, and would meet it for as long as a server of the previous release leads.
# That release supports the new version, so a rollback stays possible.
- name: Raise a cluster version at which the new program does not serve
  when: bramble_versions.version | int < bramble_cluster_version_min
  run_once: true
  block:
    - name: Raise the cluster version
      ansible.builtin.command:
        cmd: bramble cluster-version raise
      environment: "{{ bramble_client }}"
      register: bramble_raise
      changed_when: bramble_raise.rc == 0
      failed_when: false
      when: bramble_versions.version is not none

    - name: Stop unless the cluster version was raised
      ansible.builtin.fail:
        msg: >-
          The upgrade needs cluster version {{ bramble_cluster_version_min }}, but the cluster's is {{ bramble_versions.version or 'unknown' }}:
          {{ bramble_raise.stderr | default(bramble_version_query.stderr) }}
          No node was upgraded. On a node, sudo bramble cluster-version shows what each server supports. Restart a server that supports
          less, without BRAMBLE_CLUSTER_VERSION_MAX, and run the playbook again.
      when: bramble_versions.version is none or not ansible_check_mode and bramble_raise.rc != 0
