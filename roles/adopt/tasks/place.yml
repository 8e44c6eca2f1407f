---
# Must run after the data volume is mounted, or the mount would hide the data.
- name: Move the adopted data into place
  ansible.builtin.script:
    cmd: place.sh {{ adopt__path | quote }} {{ postgresql_data_dir | quote }}
    creates: "{{ postgresql_data_dir }}/PG_VERSION"
  when:
    - adopt__here and not adopt__is_recorded and adopt__begun != ''
    - adopt__path != postgresql_data_dir
    - not ansible_check_mode
