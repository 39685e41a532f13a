---
# Runs the part `base_migration` of files/migrate.sh, and registers `base_migrated`.

- name: Migrate the files of earlier playbooks, part {{ base_migration }}
  ansible.builtin.command:
    cmd: sh -s {{ base_migration }}
    stdin: "{{ lookup('ansible.builtin.file', 'migrate.sh') }}"
  register: base_migrated
  changed_when: base_migrated.stdout | default('') != ''
  notify: "{{ base_migration_notify | default([]) }}"
