---
# Refuses values that would fail only after the installation, or silently. Needs no connection to the host.

# The messages name no value of monitoring_alerts, because the values are secrets.
- name: Check monitoring_alerts
  ansible.builtin.fail:
    msg: "monitoring_alerts: {{ monitoring_problems | first }} See docs/operations/alerting.md."
  when: monitoring_receivers != {} and monitoring_problems | length > 0
  vars:
    monitoring_problems: "{{ monitoring_checks | rejectattr('ok') | map(attribute='otherwise') }}"
    monitoring_to: "{{ monitoring_receivers if monitoring_receivers is mapping else {} }}"
    monitoring_email: "{{ monitoring_to.email if monitoring_to.email | default('') is mapping else {} }}"
    monitoring_unknown: >-
      {{ monitoring_to | reject('in', ['ntfy', 'ntfy_token', 'webhook', 'email', 'heartbeat']) | list
         + monitoring_email | reject('in', ['to', 'smarthost', 'from', 'username', 'password', 'require_tls']) | list }}
    # YAML has already lost the spelling of a number: 01234567 arrives as 342391.
    monitoring_not_strings: >-
      {% set keys = [] %}{% for key, value in dict(monitoring_to, **monitoring_email).items()
      if key not in ['email', 'require_tls'] and (value is none or value is number or value is mapping)
      %}{% set _ = keys.append(key) %}{% endfor %}{{ keys }}
    monitoring_checks:
      - ok: "{{ monitoring_receivers is mapping }}"
        otherwise: 'It must be a dictionary, such as {ntfy: "https://ntfy.sh/TOPIC"}.'
      - ok: "{{ monitoring_unknown | length == 0 }}"
        otherwise: >-
          The key {{ monitoring_unknown | join(', ') | regex_replace(':[^ ]*', ':...') }} is unknown or misplaced. The keys are ntfy,
          ntfy_token, webhook, heartbeat and email, and within email: to, smarthost, from, username, password and require_tls.
      - ok: "{{ monitoring_not_strings | length == 0 }}"
        otherwise: "{{ monitoring_not_strings | join(', ') }} must be a string. Put the value in quotes, or remove the key."
      - ok: "{{ 'ntfy_token' not in monitoring_to or 'ntfy' in monitoring_to }}"
        otherwise: ntfy_token needs ntfy.
      - ok: "{{ monitoring_to.ntfy | default('http://a/b') | trim is match('https?://[^/ ]+/[^/ ]') }}"
        otherwise: ntfy must be the URL of a topic, such as https://ntfy.sh/TOPIC.
      - ok: "{{ monitoring_to.webhook | default('http://a') | trim is match('https?://[^/ ]') }}"
        otherwise: webhook must be a URL that starts with http:// or https://.
      - ok: "{{ monitoring_to.heartbeat | default('http://a') | trim is match('https?://[^/ ]') }}"
        otherwise: heartbeat must be a URL that starts with http:// or https://.
      - ok: "{{ 'email' not in monitoring_to or monitoring_email.to | default('') | string is search('@') }}"
        otherwise: "email must be a dictionary with an address in to, such as {to: me@example.org, smarthost: smtp.example.org}."
      - ok: "{{ 'email' not in monitoring_to or monitoring_email.smarthost | default('') | trim is match('([^:/ ]+|.[0-9a-fA-F:]+])(:[0-9]+)?$') }}"
        otherwise: email needs a smarthost as HOST or HOST:PORT, such as smtp.example.org:587.
      - ok: "{{ monitoring_email.require_tls | default(true) | string | lower in ['true', 'false', 'yes', 'no'] }}"
        otherwise: require_tls must be true or false.
      - ok: "{{ monitoring_hosts | length > 0 }}"
        otherwise: The group {{ monitoring_group }} must have a host.

- name: Check the ports, the retention and Grafana's version
  ansible.builtin.fail:
    msg: "{{ monitoring_problems }}"
  when: monitoring_problems | length > 0
  vars:
    monitoring_problems: >-
      {% set problems = [] %}{% set users = {} %}{% for name, port in monitoring_listeners %}{%
      if port | int not in range(1, 65536) %}{% set _ = problems.append(name ~ ' is ' ~ port ~ '; it must be a port from 1 to 65535.') %}{%
      elif users.setdefault(port | int, name) != name %}{%
      set _ = problems.append(users[port | int] ~ ' and ' ~ name ~ ' both have the port ' ~ port ~ '. Change one of them.') %}{%
      endif %}{% endfor %}{{ problems + monitoring_checks | rejectattr('ok') | map(attribute='otherwise') | list }}
    monitoring_listeners: >-
      {{ ([['bramble_agent_port', monitoring_agent_port],
           ['bramble_gateway_listen', bramble_gateway_listen | default('', true) | string | trim | regex_search('(?<![^:])[0-9]+$') or 7780]]
          if inventory_hostname in monitoring_nodes else [])
         + [['monitoring_exporter_port', monitoring_exporter_port]]
         + ([['monitoring_prometheus_port', monitoring_prometheus_port]] if 'prometheus' in monitoring_wanted else [])
         + ([['monitoring_grafana_port', monitoring_grafana_port]] if 'grafana' in monitoring_wanted else [])
         + ([['monitoring_alertmanager_port', monitoring_alertmanager_port]] if 'alertmanager' in monitoring_wanted else [])
         + ([['monitoring_alertmanager_cluster_port', monitoring_alertmanager_cluster_port]] if monitoring_gossips else []) }}
    monitoring_checks:
      # Prometheus would exit after systemd has reported it as started.
      - ok: "{{ 'prometheus' not in monitoring_wanted or monitoring_retention_size | trim is match('(0|([0-9.]+([KMGTPE]i?)?B)+)$') }}"
        otherwise: monitoring_retention_size is "{{ monitoring_retention_size }}"; it must be a size such as 2GB or 500MB.
      - ok: "{{ 'grafana' not in monitoring_wanted or monitoring_grafana_pin is match('[0-9]+[.][0-9]+[.][0-9]+|[0-9.]*[*]') }}"
        otherwise: >-
          monitoring_grafana_version is "{{ monitoring_grafana_version }}"; it must be a version with three numbers, a pattern such as
          13.2.*, or latest.
