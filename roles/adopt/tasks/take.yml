---
# Every step is idempotent, so the next run resumes an interrupted one.
- name: Save the server's settings for all nodes
  ansible.builtin.copy:
    content: |
      # Carried over from {{ adopt__path }} on {{ inventory_hostname }}; declared settings win.
      {% for name, value in adopt__found.settings | dictsort %}
      {{ name }} = {{ value | primacy.primacy.conf_quoted }}
      {% endfor %}
    dest: "{{ primacy_secrets_dir }}/adopted.conf"
    mode: "0600"
  delegate_to: localhost
  become: false
  when: adopt__begun == ''

# This file marks the adoption as started.
- name: Record the adopted system identifier
  ansible.builtin.copy:
    content: "{{ adopt__found.data.system_identifier }}"
    dest: "{{ primacy_secrets_dir }}/adopting"
    mode: "0600"
  delegate_to: localhost
  become: false

- name: Store the record before the server stops
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
  when: primacy_has_secrets_manager

- name: Stop and disable the existing server's unit
  ansible.builtin.systemd_service:
    name: "{{ adopt__found.run.unit }}"
    state: stopped
    enabled: false
  when: adopt__found.run is not none and adopt__found.run.unit != ''

- name: Stop the existing server with pg_ctl if it has no unit
  ansible.builtin.command:
    argv: [runuser, -u, postgres, --, "{{ adopt__bin_dir }}/pg_ctl", -D, "{{ adopt__path }}", -m, fast, -w, -t, "600", stop]
  changed_when: true
  when: adopt__found.run is not none and adopt__found.run.unit == ''
