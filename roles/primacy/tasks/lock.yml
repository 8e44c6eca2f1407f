---
# Takes the lock once per run. Without a lease table there is none yet, and provision.yml takes it after creating the table.
# It also refuses a cluster that is older than the previous release.
- name: Take the playbook lock
  primacy.primacy.playbook_lock:
    state: held
    region: "{{ primacy_region }}"
    table: "{{ primacy_store_table }}"
    cluster: "{{ primacy_cluster }}"
    generation: "{{ primacy_generation }}"
    is_optional: "{{ check_lock_is_optional | default(not check_is_destructive | default(false)) | bool }}"
    deletes_lock: "{{ check_deletes_lock | default(false) }}"
  register: primacy__lock
