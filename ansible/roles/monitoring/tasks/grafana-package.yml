---
# Debian has no Grafana package. Unless the host already uses Grafana's repository, it is added only for the duration of the
# installation, because apt refuses to work when two files name one repository with different keys.

- name: Migrate apt's source
  ansible.builtin.include_role:
    name: base
    tasks_from: migrate
  vars:
    base_migration: grafana_source {{ monitoring_grafana_packages | quote }}
  when: monitoring_found.grafana == 'installed'

- name: Inspect Grafana's version and apt's sources
  ansible.builtin.shell: # noqa: risky-shell-pipe
    cmd: |
      version=$(dpkg-query --show --showformat '${db:Status-Status} ${Version}' grafana 2>/dev/null | sed -n 's/^installed //p')
      if test -z "$version"; then echo install
      elif dpkg --compare-versions "$version" lt {{ monitoring_grafana_pin | replace('*', '99999') | quote }}; then echo upgrade
      fi
      cd /etc/apt
      grep -Els {{ ('^[^#]*' ~ monitoring_grafana_packages | regex_replace('^https?:|/+$', '') | replace('.', '[.]')) | quote }} \
        sources.list sources.list.d/*.list sources.list.d/*.sources | grep -v -e /bramble-grafana.list | grep -q . \
        && echo configured
      true
  register: monitoring_grafana_survey
  changed_when: false
  check_mode: false

- name: Pin Grafana's version
  ansible.builtin.include_role:
    name: base
    tasks_from: drop-in
  vars:
    base_drop_in:
      path: /etc/apt/preferences.d/bramble-grafana
      lines: "{{ ['Package: grafana', 'Pin: version ' ~ monitoring_grafana_pin, 'Pin-Priority: 990'] }}"
  when: monitoring_grafana_is_ours

- name: Install or upgrade Grafana
  when: >-
    not ansible_check_mode and ('install' in monitoring_grafana_survey.stdout_lines
    or 'upgrade' in monitoring_grafana_survey.stdout_lines and monitoring_grafana_is_ours)
  block:
    # gpg.key lacks the key in use since December 2025 (https://github.com/grafana/grafana/pull/116093). The controller
    # downloads the file, because Ansible 2.14 cannot use HTTPS on a host with Python 3.12 or later.
    - name: Add Grafana's repository
      ansible.builtin.copy:
        content: >-
          {{ lookup('ansible.builtin.url', monitoring_grafana_packages ~ '/gpg-full.key', split_lines=false) if item is search('asc$')
             else 'deb [signed-by=/usr/share/keyrings/bramble-grafana.asc] ' ~ monitoring_grafana_packages ~ ' stable main' }}
        dest: "{{ item }}"
        owner: root
        group: root
        mode: "0644"
      loop: "{{ monitoring_grafana_source }}"
      changed_when: false
      when: "'configured' not in monitoring_grafana_survey.stdout_lines"

    # Prints the newest matching version, unless it is installed. The apt module would be content with any version that matches.
    # apt-get only warns of a repository that it cannot reach, and then uses its old list.
    - name: Find the newest matching version
      ansible.builtin.shell: # noqa: command-instead-of-module risky-shell-pipe
        cmd: |
          LC_ALL=C apt-get update 2>&1 | grep '^[EW]: ' \
            | grep -F -e 'Could not get lock' -e {{ monitoring_grafana_packages | regex_replace('^https?:|/+$', '') | quote }} \
            | grep -E 'Could not get lock|Failed to fetch|^E: ' >&2 && exit 1
          installed=$(dpkg-query --show --showformat '${db:Status-Status} ${Version}' grafana 2>/dev/null | sed -n 's/^installed //p')
          pattern={{ monitoring_grafana_pin | quote }}
          for version in $(apt-cache madison grafana | cut -d '|' -f 2); do
            case $version in $pattern) dpkg --compare-versions "$installed" ge "$version" || echo "$version"; exit 0;; esac
          done
          echo "No version of Grafana matches $pattern." >&2; exit 1
      register: monitoring_grafana_newest
      until: "'Could not get lock' not in monitoring_grafana_newest.stderr | default('')"
      retries: 180
      delay: 5
      changed_when: monitoring_grafana_newest.stdout | default('') != '' and 'upgrade' in monitoring_grafana_survey.stdout_lines
      notify: Restart Grafana

    - name: Install Grafana
      ansible.builtin.include_role:
        name: base
        tasks_from: packages
      vars:
        base_packages: ["grafana={{ monitoring_grafana_newest.stdout }}"]
      when: monitoring_grafana_newest.stdout != ''
  rescue:
    - name: Record the cause
      ansible.builtin.set_fact:
        monitoring_grafana_failure: >-
          {{ ansible_failed_result.stderr | default(ansible_failed_result.msg | default(''), true) }} The controller and
          {{ inventory_hostname }} must both reach {{ monitoring_grafana_packages }}, which must have monitoring_grafana_version
          ({{ monitoring_grafana_version }}).

    - name: Explain the failed installation
      ansible.builtin.fail:
        msg: "{{ monitoring_grafana_failure }} To continue without Grafana, set monitoring_grafana to false."
      when: "'install' in monitoring_grafana_survey.stdout_lines"

    - name: Warn that Grafana is not updated
      ansible.builtin.include_tasks: warn.yml
      vars:
        monitoring_warning: Grafana on {{ inventory_hostname }} is not updated, and may lack security fixes. {{ monitoring_grafana_failure }}
  always:
    - name: Remove Grafana's repository again
      ansible.builtin.file:
        path: "{{ item }}"
        state: absent
      loop: "{{ monitoring_grafana_source | reverse | list }}"
      changed_when: false
