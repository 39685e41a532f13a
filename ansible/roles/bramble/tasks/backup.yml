---
- name: Set up the SSH key for remote copies
  when: bramble_backup_target != ''
  block:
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

- name: Create the backup folder
  ansible.builtin.command:
    argv: [install, -d, -m, "0700", -o, bramble, -g, bramble, "{{ bramble_backup_folder }}"]
    creates: "{{ bramble_backup_folder }}"

- name: Install the backup script, its configuration and its units
  ansible.builtin.copy:
    content: "{{ item.content }}"
    dest: "{{ item.path }}"
    owner: root
    group: root
    mode: "0644"
  loop:
    - path: /etc/bramble/backup.py
      content: "{{ lookup('ansible.builtin.file', 'backup.py', rstrip=false) }}"
    - path: /etc/bramble/backup.json
      content: "{{ bramble_backup_config | to_nice_json }}"
    - path: /etc/systemd/system/bramble-backup.service
      content: "{{ lookup('ansible.builtin.template', 'bramble-backup.service.j2') }}"
    - path: /etc/systemd/system/bramble-backup.timer
      content: "{{ lookup('ansible.builtin.template', 'bramble-backup.timer.j2') }}"
  loop_control:
    label: "{{ item.path }}"
  register: bramble_backup_files
  vars:
    bramble_backup_config: >-
      {{ {'prefix': bramble_cluster ~ '-' ~ bramble_id, 'servers': bramble_servers, 'key_file': '/etc/bramble/cluster.key',
          'data': '/var/lib/bramble', 'folder': bramble_backup_folder, 'keep': bramble_backup_keep | int,
          'copy_to': bramble_backup_target, 'copy_port': bramble_backup_copy_port | int, 'ssh_key': '/etc/bramble/backup-ssh.key',
          'max_age_seconds': bramble_backup_max_age_hours | float * 3600, 'state': bramble_backup_state} }}

- name: Start the backup timer
  ansible.builtin.systemd:
    name: bramble-backup.timer
    state: "{{ 'restarted' if bramble_backup_files.changed else 'started' }}"
    enabled: true
    daemon_reload: "{{ bramble_backup_files.changed }}"

# A failure does not stop the play: the destination cannot accept the SSH key before the first run has created it.
- name: Take a backup to test new settings, or to retry a failed one # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: |
      {{ 'true' if bramble_backup_files.changed else 'systemctl --quiet is-failed bramble-backup' }} || exit 0
      systemctl start bramble-backup && echo done && exit 0
      journalctl --sync
      journalctl _SYSTEMD_INVOCATION_ID="$(systemctl show --property=InvocationID --value bramble-backup)" --output=cat --no-pager
      exit 1
  register: bramble_first_backup
  changed_when: bramble_first_backup.stdout == 'done'
  failed_when: false
  throttle: 1

- name: Warn about a failed backup
  ansible.builtin.debug:
    msg: >-
      WARNING: the backup on {{ inventory_hostname }} failed. {{ bramble_first_backup.stdout }}
      {{ 'Check that ' ~ bramble_keys_path ~ '/backup-ssh.key.pub is in authorized_keys at the destination.'
         if 'Cannot copy' in bramble_first_backup.stdout else '' }}
      Run the playbook again to retry.
  when: bramble_first_backup.rc != 0
