---
# Ubuntu has it in a folder for each kernel; a board that boots over the network may have none.
- name: Find the kernel's command line
  ansible.builtin.stat:
    path: "{{ raspberrypi_boot }}/{{ item }}"
  loop: [current/cmdline.txt, cmdline.txt]
  loop_control:
    label: "{{ item }}"
  register: raspberrypi_cmdlines

# Pressure stall information tells of a card that cannot keep up; Pi kernels have it switched off.
- name: Switch pressure information on in the kernel's command line
  ansible.builtin.replace:
    path: "{{ raspberrypi_cmdline_file }}"
    regexp: '\A(?!.*\bpsi=1\b)([^\n]+?)[ \t]*$'
    replace: '\1 psi=1'
  register: raspberrypi_cmdline
  when: raspberrypi_cmdline_file != ''
  vars:
    raspberrypi_cmdline_file: "{{ raspberrypi_cmdlines.results | selectattr('stat.exists') | map(attribute='stat.path') | first | default('') }}"

- name: Make the folders of systemd's and of the swap's settings
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    owner: root
    group: root
    mode: "0755"
  loop: [/etc/systemd/system.conf.d, /etc/rpi/swap.conf.d]
  register: raspberrypi_folders

# The board's watchdog counts to 15 seconds at most. It restarts a node whose kernel hangs.
- name: Let the hardware restart a node that hangs
  ansible.builtin.copy:
    content: |
      [Manager]
      RuntimeWatchdogSec=15s
    dest: /etc/systemd/system.conf.d/watchdog.conf
    owner: root
    group: root
    mode: "0644"
  notify: Start systemd anew
  when: not (ansible_check_mode and raspberrypi_folders is changed)

# Trixie reads this file, Bookworm has dphys-swapfile.
- name: Swap to compressed memory and not to the card
  ansible.builtin.copy:
    content: |
      [Main]
      Mechanism=zram
    dest: /etc/rpi/swap.conf.d/zram.conf
    owner: root
    group: root
    mode: "0644"
  register: raspberrypi_swap
  when: not (ansible_check_mode and raspberrypi_folders is changed)

- name: Find the older way to swap to the card
  ansible.builtin.stat:
    path: /etc/dphys-swapfile
  register: raspberrypi_swapfile

- name: Swap no longer to the card
  ansible.builtin.systemd:
    name: dphys-swapfile
    state: stopped
    enabled: false
  when: raspberrypi_swapfile.stat.exists

- name: Look at the disk that holds the data
  ansible.builtin.shell:
    cmd: findmnt --noheadings --output SOURCE --target /var/lib/bramble || findmnt --noheadings --output SOURCE --target /var/lib
  register: raspberrypi_disk
  changed_when: false
  check_mode: false

- name: Say what the hardware needs
  ansible.builtin.debug:
    msg: "{{ raspberrypi_words }}"
  when: raspberrypi_words | length > 0
  vars:
    raspberrypi_words: >-
      {{ (['The data lies on an SD card, which stalls and wears out: an SSD is better (HARDWARE.md).']
          if 'mmcblk' in raspberrypi_disk.stdout else [])
         + (['There is no cmdline.txt in ' ~ raspberrypi_boot ~ ': the dashboards cannot tell how long the node waits for its card.']
            if raspberrypi_cmdlines.results | rejectattr('stat.exists') | length == 2 else [])
         + (['Restart this node when it suits you: a setting of the kernel or the swap counts from then on.']
            if raspberrypi_cmdline is changed or raspberrypi_swap is changed else []) }}
