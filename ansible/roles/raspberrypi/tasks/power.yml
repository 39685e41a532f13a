---
# Runs after bramble is installed: the program alone knows how to ask the firmware of each board and kernel.

# doctor writes a little to the disk, so a rehearsal leaves it out. Its exit code also tells of other things than power.
- name: Let bramble ask the firmware
  ansible.builtin.command:
    cmd: bramble doctor --json
  register: raspberrypi_doctor
  changed_when: false
  failed_when: false
  when: not ansible_check_mode

- name: Say that the power supply is too weak
  ansible.builtin.debug:
    msg: "The power {{ item.text }}: {{ item.remedy }}."
  loop: >-
    {{ raspberrypi_doctor.stdout_lines | default([]) | select('match', '[{].*[}]$') | map('from_json')
       | selectattr('about', 'eq', 'power') | rejectattr('state', 'eq', 'ok') | list }}
  loop_control:
    label: "{{ item.about }}"
