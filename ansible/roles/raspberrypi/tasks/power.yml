---
# Runs after bramble is installed, because `bramble doctor` knows how to query the firmware of each board and kernel.

# doctor writes to the disk, so check mode skips it. Its exit code also covers problems other than power.
- name: Query the firmware
  ansible.builtin.command:
    cmd: bramble doctor --json
  register: raspberrypi_doctor
  changed_when: false
  failed_when: false
  when: not ansible_check_mode

- name: Report under-voltage
  ansible.builtin.debug:
    msg: "The power {{ item.text }}: {{ item.remedy }}."
  loop: >-
    {{ raspberrypi_doctor.stdout_lines | default([]) | select('match', '[{].*[}]$') | map('from_json')
       | selectattr('about', 'eq', 'power') | rejectattr('state', 'eq', 'ok') | list }}
  loop_control:
    label: "{{ item.about }}"
