---
# The end of the demonstration: the result of its workload, a check for linearizability, and the alerts that have fired.

# This scenario's own client drops the responses. So it needs nothing from the nodes, costs no service its lock, and
# causes no election.
- name: Run clients that lock, append and retry, and check their history
  ansible.builtin.command:
    cmd: "bramble chaos lost-reply --duration {{ bramble_chaos | default('20s') }}"
  environment: "{{ bramble_client }}"
  register: bramble_verdict
  changed_when: false

- name: Query the alerts that have begun to fire
  ansible.builtin.uri:
    url: "{{ monitoring_in_use.prometheus }}/api/v1/query?{{ {'query': bramble_query} | urlencode }}"
    timeout: 10
    use_proxy: false
  register: bramble_alerts
  failed_when: false
  no_log: true
  when: monitoring_in_use.prometheus != ''
  vars:
    bramble_firing: ALERTS{alertname=~"Bramble.+",alertstate="firing",cluster="{{ bramble_cluster }}"}
    bramble_period: "{{ (now().timestamp() - bramble_started_at | float) | int }}s"
    bramble_query: >-
      max by (alertname) (max_over_time({{ bramble_firing }}[{{ bramble_period }}]))
      unless on (alertname) {{ bramble_firing }} offset {{ bramble_period }}

- name: Report the verdict
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  failed_when: bramble_failures | length > 0
  vars:
    bramble_results: "{{ bramble_nodes | map('extract', hostvars, ['bramble_workload', 'stdout']) | map('from_json') | list }}"
    bramble_failures: >-
      {{ bramble_nodes | zip(bramble_results | map(attribute='problem')) | selectattr(1) | map('join', ': ') | list }}
    bramble_fired: "{{ bramble_alerts.json.data.result | map(attribute='metric.alertname') | sort }}"
    bramble_notes:
      - "{{ 'Skipped: ' ~ bramble_skipped | join(', ') ~ '.' if bramble_skipped else '' }}"
      - >-
        {{ '' if not monitoring_in_use.prometheus
           else 'Prometheus did not respond, so see the Cluster dashboard for any alerts.' if bramble_alerts.json.data is not defined
           else 'No alert has begun to fire.' if not bramble_fired
           else 'These alerts have fired: ' ~ bramble_fired | join(', ') ~ '. Those that the faults caused end by themselves'
                ~ (', BrambleLeaderFlapping within 15 minutes.' if 'BrambleLeaderFlapping' in bramble_fired else '.') }}
    # An empty line separates the scenario's events from its summary.
    bramble_summary: "{{ bramble_verdict.stdout_lines[bramble_verdict.stdout_lines.index('') + 1 :] }}"
    bramble_lines: >-
      {{ bramble_notes | select | list
         + (['The workload has failed:'] + bramble_failures + ['FAILED'] if bramble_failures
            else ['During the faults, ' ~ bramble_results | sum(attribute='records') ~ ' appends were acknowledged. The logs have each once, in order.',
                  '', 'Afterwards, the scenario lost-reply of bramble chaos checked locks, logs and keys:'] + bramble_summary) }}
