---
# Grafana reads its datasource and dashboards from files. These are all that bramble adds to an owner's Grafana.

- name: Check the host
  ansible.builtin.include_tasks: check.yml
  vars:
    monitoring_parts: [grafana]

- name: Record who installed Grafana
  ansible.builtin.include_tasks: mark.yml
  vars:
    monitoring_part: grafana

- name: Install and configure Grafana
  when: monitoring_found.grafana != 'owner'
  block:
    # A home dashboard that is chosen in Grafana's preferences takes precedence over the default that is set here.
    - name: Configure the service
      ansible.builtin.include_role:
        name: base
        tasks_from: drop-in
      vars:
        base_drop_in:
          path: /etc/systemd/system/grafana-server.service.d/bramble.conf
          section: "[Service]"
          lines: >-
            {{ ['EnvironmentFile=-/etc/default/bramble-grafana']
               + (monitoring_grafana_offline | map('regex_replace', '^', 'Environment=') | list)
               + ([] if monitoring_state.has_grafana_home
                  else ['Environment=GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH=' ~ monitoring_dashboards ~ '/bramble/cluster.json'])
               + ([] if monitoring_grafana_port | int == 3000 else ['Environment=GF_SERVER_HTTP_PORT=' ~ monitoring_grafana_port | int]) }}
          notify: Restart Grafana

    # Grafana reads this only when it creates its database. The lookup creates the file with mode 0600.
    - name: Set the admin password of a new Grafana
      ansible.builtin.copy:
        content: |
          GF_SECURITY_ADMIN_PASSWORD="{{ lookup('ansible.builtin.password', monitoring_password_file, length=24,
                                                chars=['ascii_letters', 'digits']) | regex_replace('(["\\\\$`])', '\\\\\\1') }}"
        dest: /etc/default/bramble-grafana
        owner: root
        group: root
        mode: "0600"
      no_log: true
      when: not monitoring_state.has_grafana_data and not ansible_check_mode

    - name: Install Grafana's package
      ansible.builtin.include_tasks: grafana-package.yml

- name: Provision Grafana
  when: not ansible_check_mode or monitoring_state.has_grafana_service
  block:
    - name: Create the provisioning folders
      ansible.builtin.command:
        argv: [install, -d, -m, "0755", "/etc/grafana/provisioning/{{ item }}"]
        creates: /etc/grafana/provisioning/{{ item }}
      loop: [datasources, dashboards]

    - name: Copy the dashboards
      ansible.builtin.copy:
        src: "{{ monitoring_files_path }}/grafana/dashboards/"
        dest: "{{ monitoring_dashboards }}/"
        owner: root
        group: root
        mode: "0644"
        directory_mode: "0755"

    - name: Look for a datasource to migrate
      ansible.builtin.command:
        argv: [python3, "-", "{{ monitoring_found.grafana }}"]
        stdin: "{{ lookup('ansible.builtin.file', 'datasource.py') }}"
      register: monitoring_old_datasource
      changed_when: false
      check_mode: false

    - name: Write the provisioning files
      ansible.builtin.include_tasks: grafana-provision.yml
      vars:
        monitoring_migration: "{{ monitoring_old_datasource.stdout }}"

    - name: Migrate Grafana's variables
      ansible.builtin.include_role:
        name: base
        tasks_from: migrate
      vars:
        base_migration: grafana_variables

    - name: Start Grafana
      ansible.builtin.systemd:
        name: grafana-server
        state: started
        enabled: true
        daemon_reload: true
      when: monitoring_found.grafana != 'owner'

# The deletion must not stay in the file, or it would also hit a datasource that the owner later gives that name.
- name: Complete the migration of the datasource
  when: not ansible_check_mode and monitoring_old_datasource.stdout == 'rename' and monitoring_state.has_grafana_data
  block:
    - name: Restart Grafana for the migration # noqa: command-instead-of-module
      ansible.builtin.command:
        cmd: systemctl try-restart grafana-server
      changed_when: true

    - name: Wait until Grafana has deleted the old datasource
      ansible.builtin.command:
        argv: [python3, "-", "{{ monitoring_found.grafana }}"]
        stdin: "{{ lookup('ansible.builtin.file', 'datasource.py') }}"
      register: monitoring_migrated
      changed_when: false
      until: monitoring_migrated.stdout == 'none'
      retries: 30
      delay: 2
      ignore_errors: true

    - name: Write the provisioning files without the deletion
      ansible.builtin.include_tasks: grafana-provision.yml
      vars:
        monitoring_migration: none
      when: monitoring_migrated is succeeded
