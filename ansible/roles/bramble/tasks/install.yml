---
# Installs `bramble_package` and restarts nothing. The node keeps it as current.deb, and the one before it as previous.deb,
# so that a rollback needs nothing from the controller.

- name: Create the package cache
  ansible.builtin.file:
    path: "{{ bramble_cache }}"
    state: directory
    owner: root
    group: root
    mode: "0755"

- name: Record the highest cluster version that the outgoing program supports, for rollback.yml
  ansible.builtin.copy:
    content: "{{ bramble_versions.supported[bramble_id] | default('', true) }}\n"
    dest: "{{ bramble_cache }}/previous.supports"
    owner: root
    group: root
    mode: "0644"
  when: bramble_found.version != ''

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ bramble_package }}"
    dest: "{{ bramble_cache }}/next.deb"
    owner: root
    group: root
    mode: "0644"

- name: Install the package
  ansible.builtin.include_tasks: unpack.yml
  vars:
    bramble_file: next.deb
    bramble_file_version: "{{ bramble_package_version }}"
  when: not ansible_check_mode

- name: Make the package durable before it replaces the previous one
  ansible.builtin.include_role:
    name: base
    tasks_from: sync

- name: Keep this package and the previous one
  ansible.builtin.command:
    cmd: "mv {{ bramble_cache }}/{{ item.from }} {{ bramble_cache }}/{{ item.to }}"
    removes: "{{ bramble_cache }}/{{ item.from }}"
  loop:
    - { from: current.deb, to: previous.deb }
    - { from: next.deb, to: current.deb }
  loop_control:
    label: "{{ item.to }}"

- name: Make the installation durable
  ansible.builtin.include_role:
    name: base
    tasks_from: sync
