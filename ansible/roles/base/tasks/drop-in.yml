---
# Writes `base_drop_in.lines` to `base_drop_in.path`, or removes the file if there are no lines.
# An existing folder keeps its owner and mode.

- name: Create the folder of {{ base_drop_in.path }}
  ansible.builtin.command:
    argv: [install, -d, -m, "0755", "{{ base_drop_in.path | dirname }}"]
    creates: "{{ base_drop_in.path | dirname }}"
  register: base_drop_in_folder
  when: base_drop_in.lines | length > 0

- name: Write {{ base_drop_in.path }}
  ansible.builtin.copy:
    content: |
      # Managed by bramble's Ansible roles.
      {% for line in ([base_drop_in.section] if base_drop_in.section is defined else []) + base_drop_in.lines %}
      {{ line }}
      {% endfor %}
    dest: "{{ base_drop_in.path }}"
    owner: root
    group: root
    mode: "0644"
  notify: "{{ base_drop_in.notify | default([]) }}"
  register: base_drop_in_written
  when: base_drop_in.lines | length > 0 and not (ansible_check_mode and base_drop_in_folder is changed)

- name: Remove {{ base_drop_in.path }}
  ansible.builtin.file:
    path: "{{ base_drop_in.path }}"
    state: absent
  notify: "{{ base_drop_in.notify | default([]) }}"
  register: base_drop_in_removed
  when: base_drop_in.lines | length == 0
