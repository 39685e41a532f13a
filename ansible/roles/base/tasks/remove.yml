---
- name: Remove the time and journal settings
  ansible.builtin.file:
    path: "{{ item.path }}"
    state: absent
  loop:
    - { path: /etc/chrony/sources.d/bramble.sources, service: the time service }
    - { path: /etc/systemd/timesyncd.conf.d/bramble.conf, service: the time service }
    - { path: /etc/systemd/journald.conf.d/bramble.conf, service: journald }
  loop_control:
    label: "{{ item.path }}"
  notify: "Restart {{ item.service }}"

# `apt autoremove` would also remove the owner's unused packages. The time service stays, because the node had none.
- name: List the packages that the roles installed and nothing else needs
  ansible.builtin.shell: # noqa: command-instead-of-module risky-shell-pipe
    cmd: |
      test -e {{ base_records }}/packages || exit 0
      ours=$(tr ' ' '\n' <{{ base_records }}/packages | grep -vx -e systemd-timesyncd -e '')
      if systemctl --quiet is-enabled nftables 2>/dev/null; then ours=$(echo "$ours" | grep -vx nftables); fi
      test -n "$ours" || exit 0
      for name in $(echo "$ours" | grep -x -e nftables -e iproute2 -e openssh-client); do apt-mark auto "$name" >/dev/null; done
      LC_ALL=C apt-get --simulate -o APT::AutoRemove::SuggestsImportant=false -o APT::AutoRemove::RecommendsImportant=false autoremove \
        | awk '$1 == "Remv" { print $2 }' | grep -Fx "$ours" || true
  register: base_unused
  changed_when: false

- name: Remove those packages
  ansible.builtin.include_tasks: dpkg.yml
  vars:
    base_dpkg:
      purpose: purge unused packages
      arguments: "{{ ['--purge'] + base_unused.stdout_lines }}"
      may_refuse: true
  when: base_unused.stdout | default('') != ''

- name: Remove the records of what the roles installed
  ansible.builtin.file:
    path: "{{ base_records }}"
    state: absent

- name: Make the changes durable
  ansible.builtin.include_tasks: sync.yml
