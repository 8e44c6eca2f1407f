---
# Only EC2 needs an interface endpoint: credentials come from instance metadata, and DynamoDB and S3 have gateway endpoints.
- name: Look up the interface endpoint for EC2
  amazon.aws.ec2_vpc_endpoint_info:
    filters:
      vpc-id: "{{ provision_vpc.vpc.id }}"
      vpc-endpoint-type: Interface
      service-name: com.amazonaws.{{ provision_region }}.ec2
      vpc-endpoint-state: [pending, available]
  register: provision_interface_endpoints

- name: Create the interface endpoint in every zone that has nodes
  amazon.aws.ec2_vpc_endpoint:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    vpc_endpoint_type: Interface
    service: com.amazonaws.{{ provision_region }}.ec2
    vpc_endpoint_subnets: >-
      {{ provision_azs | select('in', provision_node_azs) | map('regex_replace', '^', 'private-')
      | map('extract', provision_subnet_ids) | list }}
    vpc_endpoint_security_groups: ["{{ provision_group_ids.api }}"]
    tags: "{{ provision_tags | combine({'Name': provision_cluster ~ '-ec2'}) }}"
  when: provision_interface_endpoints.vpc_endpoints | length == 0
