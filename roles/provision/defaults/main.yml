---
# True if SSH uses the VPC's EC2 Instance Connect Endpoint.
provision_connect_endpoint: >-
  {{ 'ec2-instance-connect open-tunnel' in ansible_ssh_common_args | default('')
  and '--instance-connect-endpoint-id' not in ansible_ssh_common_args }}
