---
argument_specs:
  main:
    short_description: Time synchronization and journal limits
    options:
      bramble_time_servers:
        description: >-
          NTP servers to use in addition to the node's own, as a list or a comma-separated string. The flasher also reads it.
        type: raw
      bramble_keep_journal:
        description: >-
          Write the journal to disk, so that it survives a power loss. Off by default, because Raspberry Pi OS keeps the journal
          in memory to spare the SD card.
        type: bool
      base_time_servers:
        description: Overrides bramble_time_servers for this role.
        type: raw
      base_journal_kept:
        description: Overrides bramble_keep_journal for this role.
        type: bool
      base_journal_size:
        description: The journal's maximum size, in journald's notation. Ignored on a node that sets its own limit or has a small /var/log.
        type: str
  firewall:
    short_description: ufw rules, used by the roles bramble and monitoring
    options:
      bramble_open_firewall:
        description: Open the ports of bramble and its monitoring on nodes where ufw is active. Off by default.
        type: bool
      bramble_firewall_sources:
        description: >-
          The addresses or networks that clients connect from, such as 192.168.1.0/24, or `any`. By default, the node's own subnet.
          The hosts of the inventory are always allowed.
        type: raw
  flash:
    short_description: First-boot settings, read only by the flasher
    options:
      bramble_authorized_keys:
        description: The public SSH keys that may log in as ansible_user, or files that contain them.
        type: raw
      bramble_network_prefix:
        description: The prefix length of the nodes' network. By default, 24.
        type: raw
      bramble_router:
        description: The IPv4 address of the network's router.
        type: str
      bramble_name_servers:
        description: The IPv4 addresses of the DNS servers.
        type: raw
      bramble_wifi_name:
        description: The SSID of the Wi-Fi network, for a node without Ethernet.
        type: str
      bramble_wifi_country:
        description: The Wi-Fi regulatory domain as an ISO 3166 code, such as GB.
        type: str
      bramble_wifi_password:
        description: The Wi-Fi password. The flasher prompts for it if it is not set.
        type: str
