---
# Installs the cached package `bramble_file`, whose version is `bramble_file_version`.

- name: Run the installation
  ansible.builtin.apt:
    deb: "{{ bramble_cache }}/{{ bramble_file }}"
    allow_downgrade: true

# apt skips a package whose version is already installed.
- name: Install another build of the same version
  ansible.builtin.command:
    cmd: "dpkg --install {{ bramble_cache }}/{{ bramble_file }}"
  changed_when: true
  when: bramble_file_version == bramble_found.version
