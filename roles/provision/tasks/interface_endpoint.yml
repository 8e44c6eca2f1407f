---
# Credentials come from instance metadata, and DynamoDB and S3 have gateway endpoints.
- name: Look up the interface endpoints
  amazon.aws.ec2_vpc_endpoint_info:
    filters:
      vpc-id: "{{ provision_vpc.vpc.id }}"
      vpc-endpoint-type: Interface
      vpc-endpoint-state: [pending, available]
  register: provision_interface_endpoints

- name: Create the interface endpoints in every zone that has nodes
  amazon.aws.ec2_vpc_endpoint:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    vpc_endpoint_type: Interface
    service: com.amazonaws.{{ provision_region }}.{{ item }}
    vpc_endpoint_subnets: >-
      {{ provision_azs | select('in', provision_node_azs) | map('regex_replace', '^', 'private-')
      | map('extract', provision_subnet_ids) | list }}
    vpc_endpoint_security_groups: ["{{ provision_group_ids.api }}"]
    tags: "{{ provision_tags | combine({'Name': provision_cluster ~ '-' ~ item}) }}"
  loop: >-
    {{ ['ec2'] + (['monitoring', 'logs'] if primacy_has_cloudwatch else []) + (['sns'] if primacy_sns_topic else [])
    + (['sts', 'sts-oidc'] if postgresql_iam_logins | default([]) else [])
    + (['secretsmanager'] if primacy_rotated_roles else []) }}
  when: >-
    ['com.amazonaws', provision_region, item] | join('.')
    not in provision_interface_endpoints.vpc_endpoints | map(attribute='service_name')
