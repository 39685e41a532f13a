---
# Ansible's modules do not sync, so a power cut could leave the files that they wrote empty.

# Names the file systems, because a plain sync would also wait for the owner's network mounts.
- name: Sync the written files to disk
  ansible.builtin.shell:
    cmd: sync --file-system $(ls -d /etc /usr/local /var/cache /var/lib /var/lib/bramble /var/lib/grafana 2>/dev/null)
  changed_when: false
