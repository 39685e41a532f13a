---
# Installs the cached package `bramble_file`, whose version is `bramble_file_version`.

- name: Run the installation
  ansible.builtin.include_role:
    name: base
    tasks_from: apt
  vars:
    base_apt:
      purpose: install bramble
      deb: "{{ bramble_cache }}/{{ bramble_file }}"

# apt skips a package whose version is already installed.
- name: Install another build of the same version
  ansible.builtin.include_role:
    name: base
    tasks_from: dpkg
  vars:
    base_dpkg:
      purpose: reinstall bramble
      arguments: [--install, "{{ bramble_cache }}/{{ bramble_file }}"]
  when: bramble_file_version == bramble_found.version
