---
# Names the raise if the cluster writes an older format than its program supports. Runs on all nodes at once, and changes nothing.

- name: Read the cluster version
  ansible.builtin.include_tasks: cluster-version.yml

- name: Name the raise of the cluster version
  ansible.builtin.debug:
    msg: "{{ bramble_message }}"
  when: bramble_supported | int > bramble_versions.version | int
  run_once: true
  vars:
    bramble_supported: "{{ bramble_versions.supported.values() | select | min | default(0) }}"
    bramble_lines:
      - The cluster is at version {{ bramble_versions.version }}, and its servers support version {{ bramble_supported }}.
      - First run site.yml, which installs the new dashboards and alert rules.
      - "Then, to enable the fixes and features that need the new version, run on a node: sudo bramble cluster-version raise"
      - That cannot be undone, and ends the possibility of rollback.yml.
