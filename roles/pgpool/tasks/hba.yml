---
# For apply_settings.yml. It always reloads, because an interrupted run may have written the file.
- name: Write pgpool's access rules
  primacy.primacy.file_set:
    entries: ["{{ pgpool__hba_file }}"]

- name: Reload pgpool if it is running # noqa: command-instead-of-module
  ansible.builtin.shell:
    cmd: systemctl --quiet is-active primacy-pgpool.service || exit 0; systemctl reload primacy-pgpool.service
  changed_when: false
