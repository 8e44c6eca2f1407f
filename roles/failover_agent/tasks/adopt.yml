---
- name: Write the gate's rules and the systemd units
  primacy.primacy.file_set:
    entries: "{{ failover_agent__unit_files }}"
  register: failover_agent__units

- name: Prepare the adopted data
  ansible.builtin.command:
    argv:
      - "{{ failover_agent__release_dir }}/bin/failoverctl"
      - --config
      - "{{ failover_agent__config }}"
      - adopt
      - --json
      - "{{ failover_agent__adopts }}"
  register: failover_agent__adopted
  changed_when: failover_agent__adopted.rc == 0 and (failover_agent__adopted.stdout | from_json).changed
