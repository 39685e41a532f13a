---
# Configures `bramble_vips` on a node with a release up to 0.12.0, which cannot do that itself.

- name: Refuse entries that the installed version cannot set up
  ansible.builtin.fail:
    msg: The installed version of bramble cannot set up {{ bramble_too_new | join(', ') }} from the inventory. Run upgrade.yml first.
  when: bramble_too_new | length > 0
  vars:
    bramble_too_new: >-
      {{ (bramble_services + bramble_workers) | map(attribute='name') | list + bramble_vips | map('list') | flatten | unique
         | reject('match', 'address|check|prefer|last_resort|command|grace|ttl|interface|client_name') | list }}

- name: Set up the virtual addresses
  when: bramble_vips | length > 0
  block:
    - name: Check that this version has virtual addresses
      ansible.builtin.slurp:
        src: /usr/lib/systemd/system/bramble-vip@.service
      register: bramble_vip_unit
      failed_when: false

    - name: Refuse a version without virtual addresses
      ansible.builtin.fail:
        msg: The installed version of bramble does not support bramble_vips. Run upgrade.yml first.
      when: bramble_vip_unit.content is not defined

    - name: Refuse options that the installed version would ignore
      ansible.builtin.fail:
        msg: The installed version of bramble does not support prefer, last_resort or command in bramble_vips. Run upgrade.yml first.
      when:
        - "'VIP_COMMAND' not in bramble_vip_unit.content | b64decode"
        - item.prefer | default('', true) != '' or item.command | default('', true) != '' or item.last_resort | default(false) | bool
      loop: "{{ bramble_vips }}"
      loop_control:
        label: "{{ item.address }}"

    - name: Create the folder for their settings
      ansible.builtin.file:
        path: /etc/bramble/vip
        state: directory
        mode: "0755"

    # A check may contain a password.
    - name: Configure the virtual addresses
      ansible.builtin.template:
        src: vip.env.j2
        dest: "/etc/bramble/vip/{{ item.address }}.env"
        mode: "0600"
      loop: "{{ bramble_vips }}"
      loop_control:
        label: "{{ item.address }}"

    - name: Enable the virtual addresses
      ansible.builtin.systemd:
        name: "bramble-vip@{{ item }}.service"
        enabled: true
      loop: "{{ bramble_vips | map(attribute='address') | list }}"
