---
# This goes in the environment, which an older gateway ignores. So it can be set before an upgrade, and survives a rollback.

- name: Set or clear the gateway's --legacy-requests
  ansible.builtin.include_role:
    name: base
    tasks_from: drop-in
  vars:
    base_drop_in:
      path: /etc/systemd/system/bramble-gateway.service.d/requests.conf
      section: "[Service]"
      lines: "{{ ['Environment=BRAMBLE_LEGACY_REQUESTS=true'] if bramble_gateway_legacy_requests | bool else [] }}"
