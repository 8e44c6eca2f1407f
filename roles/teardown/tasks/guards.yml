---
# EC2 deletes the default network ACL with its VPC, but refuses while any other ACL exists.
- name: Look up the fencing network ACLs
  amazon.aws.ec2_vpc_nacl_info:
    filters: {vpc-id: "{{ teardown_vpc_id }}", tag:primacy:cluster: "{{ teardown_cluster }}"}
  register: teardown_acls

- name: Delete the fencing network ACLs
  amazon.aws.ec2_vpc_nacl:
    nacl_id: "{{ item }}"
    state: absent
  loop: "{{ teardown_acls.nacls | map(attribute='nacl_id') }}"

- name: Delete the security groups
  amazon.aws.ec2_security_group:
    group_id: "{{ item }}"
    state: absent
  loop: "{{ teardown_groups.security_groups | map(attribute='group_id') }}"
