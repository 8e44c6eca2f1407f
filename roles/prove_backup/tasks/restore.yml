---
# Runs on the test instance.
- name: Restore as for a new cluster
  any_errors_fatal: false # otherwise an unreachable instance would end the run before it is terminated
  block:
    - name: Set up the test instance
      ansible.builtin.import_tasks: install.yml

    - name: Restore and read the data
      ansible.builtin.include_role:
        name: restore
        tasks_from: data
      vars:
        restore_cluster: "{{ prove_backup__restore.cluster }}"
        restore_generation: "{{ primacy_generation }}"
        restore_to: "{{ prove_backup__restore.to }}"
        restore__options: ["--tablespace-map-all={{ postgresql_data_mount }}/tablespaces"]
        restore__proof: {ledger: "{{ prove_backup__target.ledger }}", limit_s: "{{ prove_backup_read_limit_min | int * 60 }}"}

    - name: Record the restore's result
      ansible.builtin.set_fact:
        prove_backup__copy: "{{ restore__result.answer }}"
  rescue:
    - name: Record why the restore failed
      ansible.builtin.set_fact:
        prove_backup__wrong: >-
          {{ 'the test instance was lost' if prove_backup__restored.unreachable is defined
          else prove_backup__restored.message | default((ansible_failed_result | default({})).msg)
          | default('the test instance was lost', true) }}
      vars:
        prove_backup__restored: "{{ restore__result | default({}) }}"
