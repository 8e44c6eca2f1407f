---
# Runs on the first node, after PostgreSQL is installed and before the agent is set up. Creates:
#   /var/lib/primacy-restore        pgBackRest's configuration
#   DATA_DIR.restoring              progress files, removed once the cluster is up
- name: Create the directories
  primacy.primacy.file_set:
    entries:
      - {path: "{{ restore__dir }}", state: directory, owner: postgres, group: postgres, mode: "0700"}
      - {path: "{{ postgresql_data_dir | dirname }}", state: directory, owner: postgres, group: postgres, mode: "0700"}

- name: Install pgBackRest and configure the repository
  ansible.builtin.include_role:
    name: backup
    tasks_from: reader
  vars:
    backup__stanza: "{{ restore__stanza }}"
    backup__bucket: "{{ restore__plan.bucket }}"
    backup__region: "{{ restore__plan.region }}"
    backup__kms_key: ""
    backup_reader_config: "{{ restore__request.config }}"

- name: Install the agent's release, which contains the restore program
  ansible.builtin.include_role:
    name: failover_agent
    tasks_from: "{{ restore__step }}"
  loop: [build, install]
  loop_control: {loop_var: restore__step}

# It first waits for a restore that an interrupted run has left running, and then reuses its files or its result.
- name: Restore and verify the data (journalctl -ft primacy-restore on this host shows the progress)
  primacy.primacy.long_work:
    name: primacy-restore
    argv: [/opt/failover-agent/current/venv/bin/primacy-node, restore]
    user: postgres
    stdin: "{{ restore__request | to_json }}"
  register: restore__result
  failed_when: false

- name: Fail unless the data was restored
  ansible.builtin.assert:
    that: restore__result.rc | default(1) == 0
    quiet: true
    fail_msg: |-
      RestoreFailed: {{ restore_cluster }} was not restored on {{ inventory_hostname }}. Its backups are untouched.
      {% for line in restore__result.log | default([]) %}
      {{ line }}
      {% endfor %}
      {{ restore__result.msg | default('') }}
      {% if primacy_copy_of and restore__proof is not defined %}
      HINT: the copy has no data that could start. Repeat the command that clones it when the cause is gone.
      {% else %}
      HINT: repeat the command when the cause is gone; it reuses the files that are there.
      {% endif %}
