---
# Finds taken ports and firewalls before anything is installed. Changes nothing.

- name: Probe the ports
  ansible.builtin.command:
    argv: [python3, "-", "{{ {'listen': bramble_listen, 'active': bramble_found.active.split(), 'reach': bramble_reach} | to_json }}"]
    stdin: "{{ lookup('ansible.builtin.file', 'probe.py') }}"
  register: bramble_probe
  changed_when: false
  check_mode: false
  vars:
    bramble_listen:
      - { unit: bramble, variable: bramble_port, protocol: UDP, address: "{{ bramble_ip }}", port: "{{ bramble_port }}" }
      - { unit: bramble-agent, variable: bramble_agent_port, protocol: TCP, address: "{{ bramble_ip }}", port: "{{ bramble_agent_port }}" }
      - unit: bramble-gateway
        variable: bramble_gateway_listen
        protocol: TCP
        address: "{{ bramble_gateway_at.rsplit(':', 1)[0] }}"
        port: "{{ bramble_gateway_port }}"
    # Only nodes with a firewall that this run will not open. A running server ignores the probe, so UDP is skipped there.
    bramble_reach: >-
      {% set items = [] %}{% for host in bramble_nodes if host != inventory_hostname %}{% set peer = hostvars[host] %}{%
      if peer.bramble_found.firewall and not (peer.bramble_found.firewall == 'ufw' and peer.bramble_open_firewall | default(false) | bool)
      %}{% set item = {'host': host, 'firewall': peer.bramble_found.firewall, 'address': peer.bramble_at.split(':')[0]} %}{%
      set _ = items.extend([dict(item, protocol='TCP', port=bramble_agent_port)]
      + ([] if 'bramble' in peer.bramble_found.active.split() else [dict(item, protocol='UDP', port=peer.bramble_at.split(':')[1])]))
      %}{% endif %}{% endfor %}{{ items }}

- name: Report the results of the probe
  vars:
    bramble_probed: "{{ bramble_probe.stdout | from_json }}"
  block:
    - name: Refuse a port that another program uses
      ansible.builtin.fail:
        msg: >-
          Another program listens on {{ item.protocol }} port {{ item.port }} of {{ inventory_hostname }}; sudo ss -lntup names it.
          Stop that program, or choose another port with {{ item.variable }}.
      loop: "{{ bramble_probed.taken }}"
      loop_control:
        label: "{{ item.variable }}"

    - name: Refuse a firewall that blocks the servers
      ansible.builtin.fail:
        msg: >-
          The firewall ({{ item.firewall }}) of {{ item.host }} blocks UDP port {{ item.port }} for {{ inventory_hostname }}.
          {{ 'Set bramble_open_firewall: true, or allow' if item.firewall == 'ufw' else 'Allow' }} UDP {{ item.port }} and
          TCP {{ bramble_agent_port }} from all nodes and clients. See docs/operations/firewall.md.
      loop: "{{ bramble_probed.blocked | selectattr('protocol', 'eq', 'UDP') | list }}"
      loop_control:
        label: "{{ item.host }}"

    - name: Warn about a firewall that blocks the agents
      ansible.builtin.debug:
        msg: >-
          WARNING: the firewall of {{ item.host }} blocks TCP port {{ item.port }} for {{ inventory_hostname }}. The console and
          Prometheus need that port. See docs/operations/firewall.md.
      loop: "{{ bramble_probed.blocked | selectattr('protocol', 'eq', 'TCP') | list }}"
      loop_control:
        label: "{{ item.host }}"
