---
# Every run stages all files again, so none of an earlier run is ever used. No file that a running service reads is changed.
- name: Discard the files of an earlier run
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: begin}
  changed_when: true

- name: Stage each role's files for the version in the inventory
  ansible.builtin.include_role:
    name: "{{ upgrade__role }}"
    tasks_from: stage
  loop: "{{ ['postgresql', 'failover_agent', 'monitor'] + (['backup'] if upgrade__node.has_backups else []) }}"
  loop_control:
    loop_var: upgrade__role

- name: Install the units that switch the files and finish the upgrade
  primacy.primacy.file_set:
    entries: "{{ 'switch_version' | primacy.primacy.host_program_files(upgrade__program ~ '.py') + upgrade__files }}"

- name: Load the units
  ansible.builtin.systemd_service:
    daemon_reload: true

- name: Record both versions
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: plan, fields: "{{ upgrade__plan_fields }}"}
  changed_when: true
