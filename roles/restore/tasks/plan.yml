---
# On the controller, before anything is made.
- name: Is it said whose backups are wanted?
  ansible.builtin.assert:
    that: restore_cluster != ''
    quiet: true
    fail_msg: >-
      RestoreRefused: restore_cluster is empty. Nothing was changed. HINT: -e restore_cluster=NAME, the cluster whose backups are to
      be restored (docs/how-to/backup-and-pitr.md).

- name: Is there no cluster of this inventory yet?
  ansible.builtin.assert:
    that: (primacy_secrets_dir ~ '/system-identifier') is not file
    quiet: true
    fail_msg: >-
      RestoreRefused: the inventory has the cluster {{ primacy_cluster }} already. Nothing was changed.
      HINT: a restore makes a new cluster, with an inventory of its own. `failoverctl restore --to TIME` on the primary brings this one
      back in place. If it is gone for good, run playbooks/teardown.yml and remove {{ primacy_secrets_dir }}/system-identifier.

- name: See what can be restored
  ansible.builtin.import_tasks: look.yml

- name: Say what will be done
  ansible.builtin.debug:
    msg: "{{ restore_cluster }} from {{ restore__plan.bucket }} into the new cluster {{ primacy_cluster }}. {{ restore__plan.summary }}"
