---
provision_stanza_name: "{{ primacy_cluster }}{{ '' if primacy_generation == 1 else '-g' ~ primacy_generation }}"
# Must match primacy_backup_bucket_name, which the roles on the hosts use.
provision_backup_bucket_name: >-
  {{ primacy_backup_bucket if primacy_backup_bucket != 'create'
  else ['primacy', primacy_cluster, provision_caller.account, primacy_region] | join('-') }}
provision_caller: {account: "{{ provision_before.account }}"}
