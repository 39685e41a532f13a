---
# Removes bramble from the nodes with its data, keys and local backups, and everything else that site.yml added.
# What a node had before stays as it was.
#
#   ansible-playbook reset.yml                  the whole cluster, after a confirmation
#   ansible-playbook reset.yml --limit pi4      one node, which first leaves the cluster; then remove it from the inventory

- name: Confirm the reset
  hosts: bramble:monitoring
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Inspect the monitoring
      ansible.builtin.include_role:
        name: monitoring
        tasks_from: look
        public: true

    - name: Look for unrepaired damage on the members that stay
      ansible.builtin.include_role:
        name: bramble
        tasks_from: reset-check
      when: groups['bramble'] | difference(ansible_play_hosts_all) | length > 0 and inventory_hostname in groups['bramble']

    - name: Ask for confirmation
      ansible.builtin.pause:
        prompt: |-
          This permanently deletes:
          {% for host in ansible_play_hosts_all %}
            {{ host }}: bramble with its data, keys and /var/backups/bramble{{ reset_monitoring[host] }}
          {% endfor %}
          To keep the data, stop here, run bramble backup FILE, and copy the file to another machine.
          Also copy any backups of earlier clusters, which sudo bramble doctor lists, because they may be the last.
          Type yes to continue
      register: reset_answer
      run_once: true
      when: reset_confirmed is not defined
      vars:
        reset_monitoring: >-
          {% set labels = {} %}{% for host in ansible_play_hosts_all %}{% set parts = hostvars[host].monitoring_found | dict2items
          | selectattr('value', 'eq', 'installed') | map(attribute='key') | map('extract', {'exporter': 'node_exporter',
          'prometheus': 'Prometheus with its data', 'alertmanager': 'Alertmanager',
          'grafana': 'Grafana with its data'}) | list %}{% set _ = labels.update({host:
          (', ' ~ parts | join(', ')) if parts else ''}) %}{% endfor %}{{ labels }}

    - name: Stop unless confirmed
      ansible.builtin.assert:
        that: reset_confirmed | default(reset_answer.user_input | default('no', true)) | string | trim | lower in ['yes', 'true']
        fail_msg: >-
          Nothing was changed. Without a terminal, add -e reset_confirmed=yes. That deletes the nodes' data, keys and local backups;
          to keep the data, first run bramble backup FILE on another machine.
        quiet: true
      run_once: true

- name: Remove the cluster
  hosts: bramble:monitoring
  become: true
  gather_facts: false
  tasks:
    - name: Leave the cluster
      ansible.builtin.include_role:
        name: bramble
        tasks_from: leave
      when: inventory_hostname in groups['bramble'] and reset_stays | length > 0
      vars:
        reset_stays: "{{ groups['bramble'] | difference(ansible_play_hosts_all) }}"

    - name: Remove bramble
      ansible.builtin.include_role:
        name: bramble
        tasks_from: remove

    - name: Remove the monitoring that site.yml installed
      ansible.builtin.include_role:
        name: monitoring
        tasks_from: remove

    - name: Remove the settings for a Raspberry Pi
      ansible.builtin.include_role:
        name: raspberrypi
        tasks_from: remove

    - name: Remove the remaining settings and packages
      ansible.builtin.include_role:
        name: base
        tasks_from: remove
