---
# A node keeps the time service that it has. Replacing systemd-timesyncd would lose the owner's time servers, and on
# Trixie also the clock that it saves between boots.

- name: Install systemd-timesyncd on a node without a time service
  when: base_time_service == 'none'
  block:
    - name: Install systemd-timesyncd
      ansible.builtin.include_tasks: packages.yml
      vars:
        base_packages: [systemd-timesyncd]

    - name: Start systemd-timesyncd
      ansible.builtin.systemd:
        name: systemd-timesyncd
        state: started
      when: not ansible_check_mode

# Both services add these servers to the ones that they already have.
- name: Add the time servers to systemd-timesyncd
  ansible.builtin.include_tasks: drop-in.yml
  vars:
    base_drop_in:
      path: /etc/systemd/timesyncd.conf.d/bramble.conf
      section: "[Time]"
      lines: "{{ base_time_server_list | map('regex_replace', '^', 'NTP=') }}"
      notify: Restart the time service
  when: base_time_service in ['none', 'timesyncd']

- name: Add the time servers to chrony
  ansible.builtin.include_tasks: drop-in.yml
  vars:
    base_drop_in:
      path: /etc/chrony/sources.d/bramble.sources
      lines: "{{ base_time_server_list | map('regex_replace', '^(.+)$', 'pool \\1 iburst') }}"
      notify: Restart the time service
  when: base_time_service == 'chrony'

- name: Update a chrony.conf that the role has written
  ansible.builtin.template:
    src: chrony.conf.j2
    dest: /etc/chrony/chrony.conf
    owner: root
    group: root
    mode: "0644"
  notify: Restart the time service
  when: base_time_service == 'chrony-managed'

- name: Report unused time servers
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} has its own time configuration, so bramble_time_servers does not apply there."
  when: base_time_service == 'other' and base_time_server_list | length > 0
