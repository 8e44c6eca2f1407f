---
# PostgreSQL does not start without a file that pg_hba.conf includes, so these are written before it, and removed after it.
- name: Write the LDAP bind passwords
  primacy.primacy.file_set:
    entries: >-
      {%- set entries = [{'path': postgresql__config_dir, 'state': 'directory', 'group': 'postgres', 'mode': '0750'}] -%}
      {%- for name, content in postgresql__bind_files.items() -%}
      {{- entries.append({'path': postgresql__config_dir ~ '/' ~ name, 'content': content, 'group': 'postgres', 'mode': '0640'}) -}}
      {%- endfor -%}
      {{ entries }}
  no_log: true
  register: postgresql__bind_written
  when: postgresql__bind_files | length > 0
  notify: Reload PostgreSQL if it is running
