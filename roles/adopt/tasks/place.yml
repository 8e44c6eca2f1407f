---
# Must run after the data volume is mounted, or the mount would hide the data.
- name: Move the adopted data into place
  ansible.builtin.script:
    cmd: place.sh {{ adopt__path | quote }} {{ adopt_place | quote }}
    creates: "{{ adopt_place }}/PG_VERSION"
  when:
    - adopt__here and not adopt__is_recorded and adopt__begun != ''
    - adopt__path != adopt_place
    - not ansible_check_mode
