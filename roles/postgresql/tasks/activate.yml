---
# Every time, because the limits depend on the settings. The volume must be mounted, the files valid, and only the agent able to start it.
- name: Apply the memory limits, and verify the server
  primacy.primacy.host_program:
    name: activate_settings
    arguments: "{{ postgresql__common | combine(postgresql__activation | default({})) }}"
  register: postgresql__live
  when: not ansible_check_mode
  vars:
    postgresql__common:
      node: "{{ inventory_hostname }}"
      server: {mount: "{{ postgresql_data_mount }}", bin_dir: "{{ postgresql__bin_dir }}", port: "{{ postgresql_port | int }}"}
      limits: {is_strict: "{{ postgresql__overcommit == 'strict' }}", untouched_mib: "{{ postgresql__untouched_mib | int }}"}
      dry: "{{ ansible_check_mode }}"

- name: Report settings that need a restart, and memory limits that do not fit
  ansible.builtin.debug:
    msg: "{{ postgresql__live.result.notices }}"
  when: postgresql__live.result.notices | default([]) | length > 0
