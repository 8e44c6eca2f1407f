---
# A VPC has at most one internet gateway.
- name: Create the internet gateway
  amazon.aws.ec2_vpc_igw:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    tags: "{{ provision_tags | combine({'Name': primacy_cluster}) }}"
    purge_tags: false
  register: provision_made_igw
  when: provision_before.gateway_ids | length == 0

- name: Record the internet gateway
  ansible.builtin.set_fact:
    provision_igw: "{{ provision_made_igw if provision_made_igw is not skipped else
      {'gateway_id': provision_before.gateway_ids[0]} }}"
