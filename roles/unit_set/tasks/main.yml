---
# Skipped only if there is nothing to write, and the host is known to have nothing to remove.
- name: Write or remove the units of {{ unit_set_name }}
  primacy.primacy.file_set:
    entries: "{{ unit_set_files + unit_set__units }}"
    units: "{{ [{'name': unit_set_name ~ '.' ~ unit_set_trigger}] if unit_set_is_on else [] }}"
  register: unit_set__written
  when: >-
    unit_set_is_on or not primacy__found_paths
    or unit_set_files | map(attribute='state', default='file') | list is not subset(['absent'])
    or unit_set__paths | map('dirname') | list is not subset(['/etc/primacy', '/etc/systemd/system'])
    or unit_set__paths | intersect(primacy__found_paths) | length > 0
  vars:
    unit_set__paths: "{{ (unit_set_files + unit_set__units) | map(attribute='path') | list }}"
    unit_set__path: /etc/systemd/system/{{ unit_set_name }}
    unit_set__state: "{{ 'file' if unit_set_is_on else 'absent' }}"
    unit_set__units:
      - {path: "{{ unit_set__path }}.service", state: "{{ unit_set__state }}", content: "{{ unit_set_service_text }}"}
      - {path: "{{ unit_set__path }}.{{ unit_set_trigger }}", state: "{{ unit_set__state }}", content: "{{ unit_set_trigger_text }}"}

- name: Stop {{ unit_set_name }}
  ansible.builtin.shell: |
    set -e
    rm -f /etc/systemd/system/*.wants/{{ unit_set_name }}*
    systemctl stop '{{ unit_set_name }}.*'
    systemctl reset-failed '{{ unit_set_name }}.*'
    systemctl daemon-reload
    rm -rf {{ unit_set_leftovers | map('quote') | join(' ') }}
  changed_when: true
  when: not unit_set_is_on and unit_set__written is changed
