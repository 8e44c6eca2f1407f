---
provision_stanza_name: "{{ provision_cluster }}{{ '' if primacy_generation == 1 else '-g' ~ primacy_generation }}"
# Must match primacy_backup_bucket_name, which the roles on the hosts use.
provision_backup_bucket_name: >-
  {{ provision_backup_bucket if provision_backup_bucket != 'create'
  else ['primacy', provision_cluster, provision_caller.account, provision_region] | join('-') }}
