---
# Records who installed `monitoring_part` before anything changes, because a later run could no longer tell.

- name: Record who installed {{ monitoring_part }}
  ansible.builtin.shell:
    cmd: >-
      test "$(cat {{ monitoring_mark_file }} 2>/dev/null)" = {{ monitoring_mark }}
      || { mkdir -p {{ monitoring_marks }} && printf {{ monitoring_mark }} | tee {{ monitoring_mark_file }}
      && sync --file-system {{ monitoring_marks }}; }
  register: monitoring_marked
  changed_when: monitoring_marked.stdout != ''
  vars:
    monitoring_mark: "{{ monitoring_found[monitoring_part] | replace('none', 'installed') }}"
    monitoring_mark_file: "{{ monitoring_marks }}/{{ monitoring_part }}"
