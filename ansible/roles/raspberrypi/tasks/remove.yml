---
- name: Remove the watchdog and swap settings
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: ["{{ raspberrypi_watchdog_file }}", "{{ raspberrypi_swap_file }}"]
  notify: Re-execute systemd

- name: Remove psi=1 from the kernel command line if this role added it
  ansible.builtin.shell: # noqa: command-instead-of-module
    cmd: |
      file=$(cat {{ raspberrypi_psi_record }})
      sed -i 's/ psi=1\b//' "$file" && sync --file-system "$file"
      rm {{ raspberrypi_psi_record }}
    removes: "{{ raspberrypi_psi_record }}"
