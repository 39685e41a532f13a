---
# Configures the backup timer of the Debian package.

- name: Set up the SSH key for remote copies
  when: bramble_backup_target != ''
  block:
    # The destination already accepts the key that `bramble auto-backup enable` has made.
    - name: Adopt the node's SSH key
      when: bramble_found.adoptable | default(false)
      block:
        - name: Read the node's SSH key
          ansible.builtin.slurp:
            src: "/etc/bramble/{{ item }}"
          loop: [backup-ssh.key.pub, backup-ssh.key]
          register: bramble_backup_key
          failed_when: false
          no_log: true

        - name: Store the SSH key, unless the controller has one
          ansible.builtin.copy:
            content: "{{ item.content | b64decode }}"
            dest: "{{ bramble_keys_path }}/{{ item.item }}"
            mode: "0600"
            force: false
          loop: "{{ bramble_backup_key.results | selectattr('content', 'defined') }}"
          delegate_to: localhost
          become: false
          vars:
            ansible_become: false
          throttle: 1
          no_log: true

    # The key stays on the controller, so that the destination still accepts a reflashed node.
    - name: Create the SSH key
      ansible.builtin.command:
        argv: [ssh-keygen, -q, -t, ed25519, -N, "", -C, bramble-backup, -f, "{{ bramble_keys_path }}/backup-ssh.key"]
        creates: "{{ bramble_keys_path }}/backup-ssh.key"
      delegate_to: localhost
      become: false
      vars:
        ansible_become: false
      throttle: 1

    - name: Copy the SSH key
      ansible.builtin.copy:
        src: "{{ bramble_keys_path }}/backup-ssh.key"
        dest: /etc/bramble/backup-ssh.key
        owner: bramble
        group: bramble
        mode: "0600"
      no_log: true

# On FAT and exFAT, this creates the folder but cannot set its owner. The backup below reports a folder that does not work.
- name: Create the backup folder
  ansible.builtin.shell:
    cmd: install -d -m 0700 -o bramble -g bramble {{ bramble_backup_folder | quote }} || test -d {{ bramble_backup_folder | quote }}
    creates: "{{ bramble_backup_folder }}"

- name: Create the folders of the drop-ins
  ansible.builtin.file:
    path: "/etc/systemd/system/bramble-backup.{{ item }}.d"
    state: directory
    mode: "0755"
  loop: [service, timer]

# `bramble auto-backup enable` writes the same files. The drop-ins sort before those of the owner, which therefore win.
- name: Configure the backups
  ansible.builtin.copy:
    content: "{{ item.content }}"
    dest: "{{ item.path }}"
    owner: root
    group: root
    mode: "0644"
  loop:
    - path: /etc/bramble/backup.json
      content: "{{ bramble_backup_config | to_nice_json }}"
    - path: /etc/systemd/system/bramble-backup.service.d/10-bramble.conf
      content: |
        # Managed by bramble's Ansible roles.
        [Unit]
        RequiresMountsFor="{{ bramble_backup_folder }}"
        [Service]
        ReadWritePaths="{{ bramble_backup_folder }}"
        Environment="METRICS_FOLDER={{ bramble_backup_metrics_folder }}"
    - path: /etc/systemd/system/bramble-backup.timer.d/10-bramble.conf
      content: |
        # Managed by bramble's Ansible roles.
        [Timer]
        OnCalendar=
        OnCalendar={{ bramble_backup_schedule }}
        RandomizedDelaySec={{ bramble_backup_jitter }}
  loop_control:
    label: "{{ item.path }}"
  register: bramble_backup_files
  vars:
    bramble_backup_config: >-
      {{ {'prefix': bramble_cluster ~ '-' ~ bramble_id, 'servers': bramble_servers, 'key_file': '/etc/bramble/cluster.key',
          'data': '/var/lib/bramble', 'folder': bramble_backup_folder, 'keep': bramble_backup_keep | int,
          'copy_to': bramble_backup_target, 'copy_port': bramble_backup_copy_port | int, 'ssh_key': '/etc/bramble/backup-ssh.key',
          'max_age_seconds': bramble_backup_max_age_hours | float * 3600, 'state': bramble_backup_state} }}

- name: Migrate the backup's units
  ansible.builtin.include_role:
    name: base
    tasks_from: migrate
  vars:
    base_migration: backup

- name: Record whether the backups have changed
  ansible.builtin.set_fact:
    bramble_backup_changed: "{{ bramble_backup_files.changed or base_migrated.changed }}"

- name: Start the backup timer
  ansible.builtin.systemd:
    name: bramble-backup.timer
    state: "{{ 'restarted' if bramble_backup_changed else 'started' }}"
    enabled: true
    daemon_reload: "{{ bramble_backup_changed }}"

# In the round that has made the key, the destination cannot know it yet.
- name: Try the SSH key of a rotation
  ansible.builtin.include_tasks: backup-key.yml
  when:
    - bramble_backup_target != '' and (bramble_keys_path ~ '/backup-ssh.next.key') is file
    - not (bramble_step is defined and bramble_second is search('/next[.]key$'))

# A failure does not stop the play, and a failed copy does not fail site.yml: the destination cannot accept the SSH key
# before the first run has created it.
- name: Test the backups
  ansible.builtin.include_tasks: backup-test.yml
  vars:
    bramble_must_test: "{{ bramble_backup_changed }}"

# Exit code 2 means that only the copy has failed.
- name: Warn about a failed backup
  ansible.builtin.debug:
    msg: >-
      WARNING: the backup on {{ inventory_hostname }} failed. {{ bramble_first_backup.stdout }}
      {{ 'Check that ' ~ bramble_keys_path ~ '/backup-ssh.key.pub is in authorized_keys at the destination.'
         if bramble_first_backup.rc == 2 else '' }}
      Run the playbook again to retry.
  when: bramble_first_backup.rc != 0
