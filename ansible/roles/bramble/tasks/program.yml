---
# Gives a node whose program lacks the commands of a rolling change the program of `bramble_package`, without installing it.
# Sets the fact `bramble_program`. program-remove.yml deletes the copy.

- name: Find the package
  ansible.builtin.include_tasks: package.yml
  vars:
    bramble_needs_package: true

# An earlier download was verified at that time, so it also serves offline.
- name: Unpack the program
  when: bramble_package_problem == '' or bramble_download is failed and bramble_build != ''
  check_mode: false
  block:
    - name: Copy the package for its program
      ansible.builtin.copy:
        src: "{{ bramble_package }}"
        dest: "{{ bramble_trial }}/"
        owner: root
        group: root
        mode: "0600"
        directory_mode: "0700"
      changed_when: false

    # The node will reboot.
    - name: Extract the package, and try its program
      ansible.builtin.shell:
        cmd: |
          dpkg-deb --extract {{ bramble_package | basename | quote }} . && sync --file-system . && usr/bin/bramble may-stop --help >/dev/null \
            || { rm -rf {{ bramble_trial }}; exit 1; }
        chdir: "{{ bramble_trial }}"
      register: bramble_unpacked
      changed_when: false
      failed_when: false

- name: Stop without a program that can check the cluster
  ansible.builtin.fail:
    msg: >-
      The program of {{ inventory_hostname }} cannot tell whether a node may stop, so the playbook needs the package of its own release,
      {{ bramble_own_version }}. {{ bramble_package ~ ' cannot tell that either: ' ~ bramble_unpacked.stderr
      if bramble_unpacked.rc is defined else bramble_package_problem }} No node was stopped.
  when: bramble_unpacked.rc | default(1) != 0

- name: Use the unpacked program
  ansible.builtin.set_fact:
    bramble_program: "{{ bramble_trial }}/usr/bin/bramble"
