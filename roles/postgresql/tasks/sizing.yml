---
# Before postgresql.conf is written, which includes sizing.conf.
- name: Install or remove the program that fits the settings to the instance
  ansible.builtin.import_role: {name: unit_set, public: false, rolespec_validate: false}
  vars:
    unit_set_name: failover-sizing
    unit_set_is_on: "{{ postgresql__is_sized }}"
    unit_set_service_text: "{{ lookup('primacy.primacy.template', 'failover-sizing.service.j2') }}"
    unit_set_files: "{{ postgresql__sizing_files if postgresql__is_sized else [] }}"
    unit_set_leftovers: [/usr/local/lib/primacy-sizing.py, /usr/local/lib/primacy-sizing.d, /etc/primacy/sizing.json,
                         "{{ postgresql__sizing_unit }}", "{{ postgresql__config_dir }}/sizing.conf"]

- name: Fit the settings to the instance and the data volume
  primacy.primacy.host_program:
    name: fit_settings
    arguments: {planned: "{{ postgresql__sizing | combine(primacy_instance_size) }}", dry: "{{ ansible_check_mode }}"}
  check_mode: false
  when: postgresql__is_sized
