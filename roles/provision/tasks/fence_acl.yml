---
# Created in advance, so that a failover creates nothing. No subnet uses the ACL until a node is fenced.
# Only if it is missing: on an existing ACL, the module would move its subnets back to the default ACL and unfence a node.
- name: Create the deny-all network ACL for fencing
  amazon.aws.ec2_vpc_nacl:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    name: "{{ primacy_cluster }}-fence"
    ingress: []
    egress: []
    tags: "{{ provision_tags | combine({'primacy:acl': 'fence'}) }}"
    purge_tags: false
  when: provision_before.fence_acls | length == 0

- name: Check that the fencing network ACL still denies all traffic
  ansible.builtin.assert:
    that: item.rules | selectattr(2, 'equalto', 'allow') | length == 0
    quiet: true
    fail_msg: >-
      FenceLetsPass: the network ACL {{ item.nacl_id }} ({{ primacy_cluster }}-fence) has rules that allow traffic:
      {{ item.rules }}. A node isolated with it could still write. HINT: aws ec2 delete-network-acl-entry --network-acl-id
      {{ item.nacl_id }} --region {{ primacy_region }} --rule-number NUMBER --ingress (or --egress).
  loop: "{{ provision_before.fence_acls }}"
  loop_control: {label: "{{ item.nacl_id }}"}
