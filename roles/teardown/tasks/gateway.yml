---
- name: Look up the internet gateway
  amazon.aws.ec2_vpc_igw_info:
    filters: >-
      {{ {'attachment.vpc-id': teardown_vpc_id}
      | combine({'tag:primacy:cluster': teardown_cluster} if teardown_vpc_id == teardown_named_vpc_id else {}) }}
  register: teardown_gateways

- name: Delete the internet gateway
  amazon.aws.ec2_vpc_igw:
    internet_gateway_id: "{{ item }}"
    vpc_id: "{{ teardown_vpc_id }}"
    state: absent
  loop: "{{ teardown_gateways.internet_gateways | map(attribute='internet_gateway_id') }}"
