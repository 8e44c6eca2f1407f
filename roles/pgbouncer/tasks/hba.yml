---
# For apply_settings.yml. It always reloads, because an interrupted run may have written the file.
- name: Write PgBouncer's access rules
  primacy.primacy.file_set:
    entries: ["{{ pgbouncer__hba_file }}"]

- name: Reload PgBouncer if it is running # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: systemctl --quiet is-active primacy-pgbouncer.service || exit 0; systemctl reload primacy-pgbouncer.service
  changed_when: false
