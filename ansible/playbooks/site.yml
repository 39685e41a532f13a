---
# Makes site.yml available as bramble.cluster.site.
- name: Run site.yml
  ansible.builtin.import_playbook: ../site.yml
