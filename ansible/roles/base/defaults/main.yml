---
# meta/argument_specs.yml describes each variable.
base_time_servers: "{{ bramble_time_servers | default([]) }}"
base_journal_size: 200M
base_journal_kept: "{{ bramble_keep_journal | default(false, true) }}"
