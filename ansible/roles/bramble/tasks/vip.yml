---
# Makes the node's virtual addresses match `bramble_vips`. An address that the owner has set up by hand stays.

- name: Remove virtual addresses that have left the inventory # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: systemctl disable --now bramble-vip@{{ item | quote }}; rm /etc/bramble/vip/{{ item | quote }}.env
  loop: "{{ bramble_found.vips.split() | difference(bramble_vips | map(attribute='address')) }}"
  changed_when: true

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
      register: bramble_vip_settings

    - name: Start the virtual addresses
      ansible.builtin.systemd:
        name: "bramble-vip@{{ item.item.address }}.service"
        state: "{{ 'restarted' if item.changed or bramble_new_config.results[2] is changed else 'started' }}"
        enabled: true
      loop: "{{ bramble_vip_settings.results }}"
      loop_control:
        label: "{{ item.item.address }}"
      throttle: 1

    # A failing check is no error here, because the service may be installed later. Releases up to 0.11.0 report their state
    # only in messages.
    - name: Wait until each unit has accepted its settings # noqa: command-instead-of-module risky-shell-pipe
      ansible.builtin.shell:
        cmd: |
          unit=bramble-vip@{{ item.item.address }}.service
          run=$(systemctl show --property=InvocationID --value $unit)
          for attempt in $(seq {{ bramble_patience | int }}); do
            ls /run/bramble-vip/{{ item.item.address }} | grep -Ex 'state|unhealthy' && exit
            journalctl _SYSTEMD_INVOCATION_ID="$run" --output=cat | grep -E '^(Holding|Standing by|This node is)' && exit
            systemctl --quiet is-active $unit || break
            sleep 1
          done
          systemctl --quiet is-active $unit || ! journalctl _SYSTEMD_UNIT=$unit --lines=3 --output=cat
      loop: "{{ bramble_vip_settings.results | select('changed') | list }}"
      loop_control:
        label: "{{ item.item.address }}"
      changed_when: false
