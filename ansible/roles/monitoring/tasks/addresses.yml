---
# Runs on a node, and changes nothing. Sets the fact `monitoring_in_use`, with the URLs that the node's console got from
# main.yml. A URL is '' if the cluster has no such program.

# The owner's URLs may contain passwords.
- name: Read the addresses of Grafana and Prometheus
  ansible.builtin.command:
    cmd: cat /etc/bramble/monitoring.env
  register: monitoring_urls
  changed_when: false
  failed_when: false
  no_log: true

- name: Record the addresses
  ansible.builtin.set_fact:
    monitoring_in_use:
      prometheus: "{{ monitoring_urls.stdout | regex_findall('BRAMBLE_PROMETHEUS=(.*)') | join | regex_replace('/+$', '') }}"
      grafana: "{{ monitoring_urls.stdout | regex_findall('BRAMBLE_GRAFANA=(.*)') | join | regex_replace('(?<=//)[^/]*@|/+$', '') }}"
      # Only a Grafana that the role has installed gets a password from it.
      grafana_login: >-
        {{ 'the user admin and the password in ' ~ monitoring_password_file if monitoring_password_file is file and not monitoring_other_grafana
           else 'the login that your Grafana already had' }}
  no_log: true
