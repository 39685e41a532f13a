---
# Each setting applies only where neither the owner nor the operating system has made a choice.

- name: Migrate the swap setting
  ansible.builtin.include_role:
    name: base
    tasks_from: migrate
  vars:
    base_migration: swap

- name: Inspect the kernel command line, the watchdog, swap and the data disk
  ansible.builtin.shell:
    cmd: |
      # Ubuntu has cmdline.txt in a folder for each kernel. A board that boots over the network may have none.
      for file in {{ raspberrypi_boot | quote }}/current/cmdline.txt {{ raspberrypi_boot | quote }}/cmdline.txt; do
        test -e "$file" && echo "cmdline $file" && break
      done
      grep -Eqs '(^| )psi=' "$file" && echo "psi set"
      sets() { key=$1; shift; grep -Els "^ *$key *=" "$@" | grep -v -e /00-bramble | grep -q .; }
      sets RuntimeWatchdogSec /etc/systemd/system.conf /etc/systemd/system.conf.d/*.conf /usr/lib/systemd/system.conf.d/*.conf \
        && echo "watchdog set"
      test -e /etc/watchdog.conf && echo "watchdog set"
      sets Mechanism /etc/rpi/swap.conf /etc/rpi/swap.conf.d/*.conf && echo "swap set"
      test -d /etc/rpi && echo "swap configurable"
      test -e /etc/dphys-swapfile && systemctl --quiet is-enabled dphys-swapfile && echo "swap file"
      { findmnt --noheadings --output SOURCE --target /var/lib/bramble || findmnt --noheadings --output SOURCE --target /var/lib; } \
        | grep -q mmcblk && echo "sd card"
      true
  register: raspberrypi_survey
  changed_when: false
  check_mode: false

- name: Apply the settings
  vars:
    raspberrypi_has: "{{ raspberrypi_survey.stdout_lines }}"
    raspberrypi_cmdline: "{{ raspberrypi_has | select('match', 'cmdline ') | map('regex_replace', '^cmdline ', '') | first | default('') }}"
  block:
    # Pressure stall information shows when the disk cannot keep up. Raspberry Pi kernels disable it by default.
    - name: Add psi=1 to the kernel command line
      ansible.builtin.replace:
        path: "{{ raspberrypi_cmdline }}"
        regexp: '\A([^\r\n]*[^\s])'
        replace: '\1 psi=1'
      register: raspberrypi_psi
      when: raspberrypi_cmdline != '' and 'psi set' not in raspberrypi_has

    # A board with an empty cmdline.txt does not boot, so the sync comes at once.
    - name: Sync and record the change of the kernel command line # noqa: no-handler
      ansible.builtin.shell:
        cmd: >-
          sync --file-system {{ raspberrypi_cmdline | quote }}
          && install -d {{ raspberrypi_psi_record | dirname }} && echo {{ raspberrypi_cmdline | quote }} >{{ raspberrypi_psi_record }}
      changed_when: true
      when: raspberrypi_psi.changed

    # The watchdog resets a board whose kernel hangs. The hardware supports at most 15 seconds.
    - name: Enable the hardware watchdog
      ansible.builtin.include_role:
        name: base
        tasks_from: drop-in
      vars:
        base_drop_in:
          path: "{{ raspberrypi_watchdog_file }}"
          section: "[Manager]"
          lines: "{{ [] if 'watchdog set' in raspberrypi_has else ['RuntimeWatchdogSec=15s'] }}"
          notify: Re-execute systemd

    # Trixie reads this file. Bookworm uses dphys-swapfile, which stays as the owner has it.
    - name: Swap to compressed memory instead of the SD card
      ansible.builtin.include_role:
        name: base
        tasks_from: drop-in
      vars:
        base_drop_in:
          path: "{{ raspberrypi_swap_file }}"
          section: "[Main]"
          lines: "{{ ['Mechanism=zram'] if 'swap configurable' in raspberrypi_has and 'swap set' not in raspberrypi_has else [] }}"

    - name: Report advice about the hardware
      ansible.builtin.debug:
        msg: "{{ raspberrypi_advice | selectattr('applies') | map(attribute='text') }}"
      when: raspberrypi_advice | selectattr('applies') | list | length > 0
      vars:
        raspberrypi_advice:
          - applies: "{{ 'sd card' in raspberrypi_has }}"
            text: The data is on an SD card, which stalls and wears out. An SSD is better; see HARDWARE.md.
          - applies: "{{ 'swap file' in raspberrypi_has }}"
            text: "The node swaps to a file, which can stall the server. To stop that: sudo systemctl disable --now dphys-swapfile"
          - applies: "{{ raspberrypi_cmdline == '' }}"
            text: "{{ raspberrypi_boot }} has no cmdline.txt. Without psi=1, the dashboards cannot show I/O pressure."
          - applies: "{{ raspberrypi_psi.changed or base_drop_in_written.changed }}"
            text: A kernel or swap setting takes effect after the next reboot. reboot.yml reboots one node at a time.

- name: Make the changes durable
  ansible.builtin.include_role:
    name: base
    tasks_from: sync
