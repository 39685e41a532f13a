---
- name: Migrate the journal's settings
  ansible.builtin.include_tasks: migrate.yml
  vars:
    base_migration: journal
    base_migration_notify: Restart journald

- name: Inspect the time service and the journal
  ansible.builtin.shell:
    cmd: |
      installed() { dpkg-query --show --showformat '${db:Status-Status}' "$1" 2>/dev/null | grep -qx installed; }
      for name in ntp ntpsec openntpd ntpd-rs linuxptp; do
        installed $name && echo "time other"
      done
      if installed chrony; then
        # The role keeps managing a chrony.conf that has its header.
        if grep -qs -e 'Jump to the right time as often' -e '^# Written by Ansible, role base' /etc/chrony/chrony.conf; then
          echo "time chrony-managed"
        elif grep -Eqs '^ *sourcedir +/etc/chrony/sources.d' /etc/chrony/chrony.conf; then echo "time chrony"
        else echo "time other"
        fi
      fi
      installed systemd-timesyncd && echo "time timesyncd"
      test "$(timedatectl show --property=NTPSynchronized --value 2>/dev/null)" = yes && echo "clock synchronized"
      systemd-analyze cat-config systemd/journald.conf 2>/dev/null \
        | awk '/^# \// { own = /\/bramble\.conf$/ } /^ *SystemMaxUse=./ && !own { print "journal limited" }'
      # By default, the journal takes a tenth of its file system.
      test "$(df --output=size --block-size=1M /var/log | tail -n 1)" -lt 2000 && echo "journal small"
      echo "epoch $(date +%s)"
  register: base_survey
  changed_when: false
  check_mode: false

# A Pi that reaches no time server boots in the past, and apt rejects package lists from the future.
- name: Advance a clock that is more than an hour behind the controller's
  ansible.builtin.command:
    cmd: date --utc --set "@{{ now().timestamp() | int }}"
  changed_when: true
  when:
    - "'clock synchronized' not in base_survey.stdout_lines"
    - now().timestamp() - base_survey.stdout_lines[-1].split()[1] | int > 3600

- name: Configure time synchronization
  ansible.builtin.include_tasks: time.yml

# Adds no limit if the owner has set one, or if the logs are on a small file system such as log2ram's.
- name: Configure the journal
  ansible.builtin.include_tasks: drop-in.yml
  vars:
    base_drop_in:
      path: /etc/systemd/journald.conf.d/bramble.conf
      section: "[Journal]"
      lines: "{{ base_journal_settings }}"
      notify: Restart journald

- name: Make the changes durable
  ansible.builtin.include_tasks: sync.yml
