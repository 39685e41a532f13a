---
- name: Read the board's model
  ansible.builtin.command:
    cmd: "cat {{ raspberrypi_model_file }}"
  register: raspberrypi_model
  changed_when: false
  failed_when: false
  check_mode: false

- name: Configure the Raspberry Pi
  ansible.builtin.include_tasks: pi.yml
  when: raspberrypi_model.stdout is search('Raspberry Pi')
