---
provision_cluster: "{{ primacy_cluster }}"
provision_region: "{{ primacy_region }}"
provision_azs: "{{ primacy_azs }}"
provision_vpc_cidr: "{{ primacy_vpc_cidr }}"
provision_client_cidrs: "{{ postgresql_client_cidrs }}"
provision_hba_entries: "{{ postgresql_hba_entries | default([]) }}"
provision_check_port: "{{ primacy_check_port }}"
provision_pool_port: "{{ primacy_pool_port }}"
provision_private_cidrs: "{{ primacy_private_cidrs }}"
provision_public_cidrs: "{{ primacy_public_cidrs }}"
provision_node_count: "{{ primacy_node_count }}"
# Existing resources, used as they are. Empty: create them.
provision_vpc_id: "{{ primacy_vpc_id }}"
provision_private_subnet_ids: "{{ primacy_private_subnet_ids }}"
provision_public_subnet_ids: "{{ primacy_public_subnet_ids }}"
provision_shared_route_table_ids: "{{ primacy_shared_route_table_ids }}"
provision_secrets_dir: "{{ primacy_secrets_dir }}"
provision_store_table: "{{ primacy_store_table }}"

# True if SSH uses the VPC's EC2 Instance Connect Endpoint.
provision_connect_endpoint: >-
  {{ 'ec2-instance-connect open-tunnel' in ansible_ssh_common_args | default('')
  and '--instance-connect-endpoint-id' not in ansible_ssh_common_args }}

provision_instance_types: "{{ primacy__instance_types | combine(primacy_instance_types) }}"
provision_data_volume_gib: "{{ primacy_data_volume_gib }}"
# Determines the nodes' IAM permissions for stopping or isolating instances.
provision_fencing: "{{ primacy_fencing }}"

# Determines the resources that Corosync needs.
provision_ha_stack: "{{ ha_stack }}"

# Determines whether the nodes may monitor NAT instances.
provision_way_out: "{{ primacy_way_out }}"

# Every volume is encrypted. Empty: the account's default EBS key; `create`: a key for this cluster; or a key ARN.
provision_kms_key: "{{ primacy_kms_key }}"

# Backups go to a new bucket (`create`) or an existing one.
provision_backup: "{{ primacy_backup }}"
provision_backup_bucket: "{{ primacy_backup_bucket }}"
provision_backup_kms_key: "{{ primacy_backup_kms_key }}"
provision_backup_copy_region: "{{ primacy_backup_copy_region }}"
provision_backup_copy_kms_key: "{{ primacy_backup_copy_kms_key }}"
