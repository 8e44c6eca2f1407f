---
# Looks up the cluster's instances in EC2. The inventory never records which node is primary.
# AWS_ENDPOINT_URL overrides the API endpoint; without it, this queries a real account.
plugin: amazon.aws.aws_ec2
regions: [eu-central-1]
filters:
  tag:primacy:cluster: primacy
  # A stopped node is still a member; only a terminated one is not.
  instance-state-name: [pending, running, stopping, stopped]
hostnames: ["tag:Name"]
hostvars_prefix: ec2_
strict: true
keyed_groups:
  - key: ec2_tags['primacy:role']
    separator: ""
groups:
  up: ec2_state.name in ['pending', 'running']
compose:
  ansible_host: ec2_private_ip_address
  primacy_role: ec2_tags['primacy:role']
  primacy_az: ec2_placement.availability_zone
  primacy_private_ip: ec2_private_ip_address
  primacy_instance: >-
    {'id': ec2_instance_id, 'interface_id': ec2_network_interfaces[0].network_interface_id,
    'az': ec2_placement.availability_zone}
  primacy_data_volume_id: >-
    ec2_block_device_mappings | selectattr('device_name', 'equalto', '/dev/sdf')
    | map(attribute='ebs.volume_id') | first | default('')
