---
# Extends the owner's Prometheus. bramble's rules and targets have their own folder, and marked lines in prometheus.yml
# refer to them. Retention stays as the owner has set it.

- name: Record that Prometheus is the owner's
  ansible.builtin.include_tasks: mark.yml
  vars:
    monitoring_part: prometheus

- name: Check whether promtool can validate the result
  ansible.builtin.command:
    cmd: which promtool
  register: monitoring_promtool
  changed_when: false
  failed_when: false
  check_mode: false

- name: Add bramble's lines to the configuration
  ansible.builtin.include_tasks: prometheus-edit.yml

- name: Create the folder for rules and targets
  ansible.builtin.file:
    path: "{{ monitoring_beside }}"
    state: directory
    owner: root
    group: root
    mode: "0755"
  register: monitoring_folder

- name: Add bramble to the owner's Prometheus
  when: not (ansible_check_mode and monitoring_folder is changed)
  block:
    - name: Copy the alert rules
      ansible.builtin.copy:
        src: "{{ monitoring_files_path }}/prometheus/rules/bramble.yml"
        dest: "{{ monitoring_beside }}/rules.yml"
        owner: root
        group: root
        mode: "0644"
      notify: Reload Prometheus

    - name: Install or remove the heartbeat's rule
      ansible.builtin.include_tasks: heartbeat.yml

    - name: List the targets
      ansible.builtin.include_tasks: targets.yml
      vars:
        monitoring_targets_folder: "{{ monitoring_beside }}"

    - name: Keep a copy of the original configuration
      ansible.builtin.copy:
        src: /etc/prometheus/prometheus.yml
        dest: "{{ monitoring_beside }}/prometheus.yml.before"
        remote_src: true
        force: false
        owner: root
        group: root
        mode: "0600"

    # The file keeps its owner and mode, and stays a symbolic link if it is one.
    - name: Write the configuration
      ansible.builtin.copy: # noqa: risky-file-permissions
        content: "{{ monitoring_edited.stdout }}"
        dest: /etc/prometheus/prometheus.yml
        follow: true
        validate: "{{ 'promtool check config --syntax-only %s' if monitoring_promtool.stdout != '' else omit }}"
      notify: Reload Prometheus
