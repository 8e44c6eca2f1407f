---
# The plan depends on them: a node stays in its zone when zones are added.
- name: Look up the existing instances
  amazon.aws.ec2_instance_info:
    filters:
      tag:primacy:cluster: "{{ provision_cluster }}"
      vpc-id: "{{ provision_vpc.vpc.id }}"
      instance-state-name: [pending, running, stopping, stopped]
  register: provision_before
