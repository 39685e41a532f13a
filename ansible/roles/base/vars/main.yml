---
# Internal. `base_survey` comes from main.yml.

# Records what the roles installed or changed, so that reset.yml removes only that.
base_records: /var/lib/bramble-site
base_time_server_list: "{{ [base_time_servers] | flatten | join(' ') | regex_findall('[A-Za-z0-9._:/-]+') }}"
base_time_service: "{{ base_survey.stdout_lines | select('match', 'time ') | map('replace', 'time ', '') | first | default('none') }}"
base_journal_settings: >-
  {{ ([] if base_survey.stdout is search('^journal ', multiline=true) else ['SystemMaxUse=' ~ base_journal_size])
     + (['Storage=persistent'] if base_journal_kept | bool else []) }}
base_firewall_sources: "{{ [bramble_firewall_sources | default([])] | flatten | join(' ') | regex_findall('[A-Za-z0-9._:/-]+') }}"

# How apt, its Python library and dpkg report a lock that another program holds.
base_apt_busy: Could not get lock|Failed to lock|locked by .+ process
# At five seconds each, the retries last at least 15 minutes.
base_apt_retries: 180
