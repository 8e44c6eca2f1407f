---
# For the role upgrade: every file of this role that depends on PostgreSQL's version.
- name: Stage the monitor's settings
  primacy.primacy.file_set:
    root: "{{ upgrade__staged }}"
    entries: [{path: "{{ monitor__folder }}/monitor.yml", content: "{{ monitor__settings }}"}]
