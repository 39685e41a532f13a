---
# meta/argument_specs.yml describes each variable.
bramble_group: bramble
bramble_cluster: bramble
bramble_name: ""
bramble_address: ""
bramble_port: 7700
bramble_agent_port: 7710
bramble_gateway_listen: 127.0.0.1:7780
bramble_gateway_certificate: ""
bramble_gateway_certificate_key: ""
bramble_fault_injection: false
bramble_keys: "{{ inventory_dir }}/keys"
bramble_version: "{{ bramble_own_version }}"
bramble_packages: "{{ bramble_checkout or inventory_dir }}/dist"
bramble_patience: 120
bramble_tasks: ""
bramble_vips: []
bramble_services: []
bramble_workers: []
bramble_force_restart: false

bramble_backup: true
bramble_backup_schedule: "03:00"
bramble_backup_jitter: 1h
bramble_backup_keep: 7
bramble_backup_folder: /var/backups/bramble
bramble_backup_copy_to: ""
bramble_backup_copy_port: 22
bramble_backup_max_age_hours: 36
bramble_backup_metrics_folder: /var/lib/prometheus/node-exporter

reboot_upgrade: false
reboot_nodes: []
reboot_allow_outage: false
reboot_timeout: 600

rotate_lost_card: false
