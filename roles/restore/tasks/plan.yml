---
# Runs on the controller, before anything is created.
- name: Check that restore_cluster is set
  ansible.builtin.assert:
    that: restore_cluster != ''
    quiet: true
    fail_msg: >-
      RestoreRefused: restore_cluster is empty. Nothing was changed. HINT: pass -e restore_cluster=NAME, the cluster whose backups you
      want to restore (docs/how-to/backup-and-pitr.md).

- name: Check that the inventory has no cluster yet
  ansible.builtin.assert:
    that: (primacy_secrets_dir ~ '/system-identifier') is not file
    quiet: true
    fail_msg: >-
      RestoreRefused: the inventory already has the cluster {{ primacy_cluster }}. Nothing was changed. HINT: this playbook creates a new
      cluster, which needs its own inventory. To recover this cluster in place, run `failoverctl restore --to TIME` on the primary. If it
      is permanently lost, run playbooks/teardown.yml and delete {{ primacy_secrets_dir }}/system-identifier.

- name: Check the target against the backups
  ansible.builtin.import_tasks: look.yml

- name: Report the restore plan
  ansible.builtin.debug:
    msg: "{{ restore_cluster }} from {{ restore__plan.bucket }} into the new cluster {{ primacy_cluster }}. {{ restore__plan.summary }}"
