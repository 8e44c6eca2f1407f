---
- name: Let the settings follow the instance, or stop that
  ansible.builtin.include_tasks: sizing.yml
  when:
    - not postgresql__has_sizing | default(false) # which only try_alone.yml knows
    - postgresql__is_sized or not primacy__found_paths or primacy__found_paths | select('search', '/failover-sizing') is any

- name: Write the LDAP bind passwords
  ansible.builtin.import_tasks: bind_passwords.yml

- name: Write postgresql.conf, pg_hba.conf and pg_ident.conf
  primacy.primacy.file_set:
    entries: "{{ postgresql__settings_folder + postgresql__settings_files }}"
  notify: [Reload PostgreSQL if it is running, Remove unused LDAP bind passwords]
  vars:
    postgresql__settings_folder:
      - {path: /var/lib/failover-agent/upgrade/prepared.json, state: absent} # files staged for an upgrade are stale now
      - {path: "{{ postgresql__config_dir }}", state: directory, group: postgres, mode: "0750"}
      - path: "{{ postgresql__config_dir }}/agent.conf"
        content: "# Written by the failover agent.\n"
        keep: true
        group: postgres
        mode: "0640"
    postgresql__settings_files: >-
      {%- set entries = [] -%}
      {%- for name, content in postgresql__rendered.items() -%}
      {{- entries.append({'path': postgresql__config_dir ~ '/' ~ name, 'content': content, 'group': 'postgres', 'mode': '0640'}) -}}
      {%- endfor -%}
      {{ entries }}
