---
# Finds the node's package on the controller, and downloads it first if `bramble_packages` is a URL. Sets the facts
# `bramble_build`, its checksum or '' if it is missing, and `bramble_package_problem`.

- name: Get the package on the controller
  delegate_to: localhost
  become: false
  vars:
    ansible_become: false
  block:
    # Only for an installation, so that the other playbooks work offline. Also in check mode, which compares the builds.
    - name: Download the package
      when: bramble_packages_url != '' and bramble_installs
      check_mode: false
      block:
        - name: Create the download folder
          ansible.builtin.file:
            path: "{{ bramble_packages_path }}"
            state: directory
            mode: u+rwx
          changed_when: false

        - name: Download the package and verify its checksum
          ansible.builtin.get_url:
            url: "{{ bramble_packages_url }}/{{ bramble_package | basename }}"
            checksum: "sha256:{{ bramble_packages_url }}/SHA256SUMS"
            dest: "{{ bramble_package }}"
            mode: "0644"
          # Nodes of one architecture share the file.
          throttle: 1
          register: bramble_download
          changed_when: false
          ignore_errors: true

    - name: Read the package's checksum
      ansible.builtin.stat:
        path: "{{ bramble_package }}"
        checksum_algorithm: sha256
        follow: true
        get_attributes: false
        get_mime: false
      register: bramble_package_file

- name: Record the build
  ansible.builtin.set_fact:
    bramble_build: "{{ bramble_checksum }}"
    # The first expression keeps this a string. From ansible-core 2.19 on, a template without output is null.
    bramble_package_problem: >-
      {{ '' }}{% if not bramble_installs %}{% elif bramble_download is failed -%}
      Cannot download {{ bramble_package | basename }}: {{ bramble_download.response | default(bramble_download.msg) | trim('.') }}.
      bramble_packages must be the URL under which release {{ bramble_package_version }} has its packages and SHA256SUMS.
      {%- elif bramble_checksum == '' -%}
      {{ bramble_package }} does not exist. Set bramble_packages to the folder or URL of release {{ bramble_package_version }}, or {{
      'build it with npm run build' if bramble_package_version == bramble_own_version
      else 'remove bramble_version to install ' ~ bramble_own_version }}.
      {%- elif bramble_listed and bramble_checksum not in bramble_listed -%}
      {{ bramble_package }} does not have the checksum that SHA256SUMS gives. Download or build it again.
      {%- endif %}
  vars:
    bramble_checksum: "{{ bramble_package_file.stat.checksum | default('') }}"
    # A folder may have no SHA256SUMS, or packages of earlier builds that it does not list.
    bramble_listed: >-
      {{ query('ansible.builtin.file', *([bramble_packages_path ~ '/SHA256SUMS'] | select('file'))) | join | lower
         | regex_findall('([0-9a-f]{64}) [ *](?:[.]/)?' ~ bramble_package | basename | lower | regex_escape) }}
