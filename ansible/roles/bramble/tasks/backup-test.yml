---
# Takes a backup if `bramble_must_test` is true or the last one has failed, and registers `bramble_first_backup`. Its exit code is 2
# if only the copy has failed. The file in /run marks the run as a test, which displaces no scheduled backup.

- name: Take a backup to test new settings, or to retry a failed one # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: |
      {{ 'true' if bramble_must_test else 'systemctl --quiet is-failed bramble-backup' }} || exit 0
      # A run that has already begun has the old settings.
      {{ 'systemctl stop bramble-backup-retry bramble-backup' if bramble_must_test else '' }}
      touch /run/bramble-backup-test
      systemctl start bramble-backup && echo done && exit 0
      journalctl --sync
      journalctl _SYSTEMD_INVOCATION_ID="$(systemctl show --property=InvocationID --value bramble-backup)" --output=cat --no-pager
      cd {{ bramble_backup_state }} && test -e remote.failed && ! test -e local.failed && exit 2
      exit 1
  register: bramble_first_backup
  changed_when: bramble_first_backup.stdout == 'done'
  failed_when: false
  throttle: 1
