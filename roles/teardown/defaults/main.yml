---
teardown_named_ids: >-
  {{ primacy_private_subnet_ids + primacy_public_subnet_ids
  + primacy_shared_route_table_ids }}
teardown_virtual_ips: "{{ primacy_endpoints | map(attribute='vip') | list }}"
# Only a bucket that was created with the cluster may be deleted with it.
teardown_backup: "{{ primacy_backup | bool and primacy_backup_bucket == 'create' }}"
teardown_final_snapshot: "{{ primacy_backup | bool }}"
teardown_snapshot_within_s: 0 # no limit
# The cluster's name, as confirmation.
teardown_confirm: ""
# IDs of the data volumes to delete permanently. All others are kept.
teardown_data_volumes: []
# Terminate the NAT instances even if others' egress goes through them.
teardown_cut_egress: false
# Set by `primacy teardown --partner`, which ends the pair between a dry run and the real one.
teardown_ends_pair: false
# Also delete the cluster's log groups in CloudWatch.
teardown_logs: false
# Also delete the cluster's secrets in Secrets Manager.
teardown_secrets: false
