---
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Check primacy_kms_key
  ansible.builtin.assert:
    that: primacy_kms_key in ['', 'create'] or primacy_kms_key is match('arn:[a-z-]+:kms:' ~ primacy_region ~ ':[0-9]+:key/')
    quiet: true
    fail_msg: >-
      KmsKeyUnknown: primacy_kms_key is '{{ primacy_kms_key }}'; expected an empty value, 'create', or the ARN of a key in
      {{ primacy_region }}. HINT: aws kms list-aliases --region {{ primacy_region }} lists the keys.

- name: Find what exists
  ansible.builtin.import_tasks: before.yml
  vars:
    provision__backups: "{{ {'bucket': primacy_backup_bucket, 'stanza': provision_stanza_name} if primacy_backup | bool else {} }}"

- name: Refuse a bucket with the backups of an earlier cluster
  ansible.builtin.import_tasks: stanza.yml
  when: primacy_backup | bool

- name: Refuse a bucket of another account that cannot take the backups' copy
  primacy.primacy.controller:
    program: backup_copy
    request: "{{ provision__copy_request | combine({'is_preflight': true, 'dry': ansible_check_mode}) }}"
  environment: "{{ primacy_tag_environment }}"
  check_mode: false
  when: primacy_backup | bool and primacy_backup_copy_bucket != ''

- name: Create the network and its security groups
  ansible.builtin.import_tasks: network.yml

- name: Start to create the Instance Connect Endpoint
  ansible.builtin.include_tasks: connect_endpoint.yml
  when: provision_connect_endpoint | bool
  vars:
    primacy_instance: {id: i-0} # a placeholder for the inventory's ProxyCommand

- name: Set up or give up the writer's DNS name
  ansible.builtin.include_role:
    name: partner
    tasks_from: writer_dns
  when: primacy_writer_name != '' or primacy_writer_dns_file is file
  vars:
    partner__name: "{{ primacy_writer_name }}"
    partner__vpc_id: "{{ provision_vpc.vpc.id }}"

- name: Create the SNS topic
  ansible.builtin.include_tasks: topic.yml
  when: primacy_has_own_topic
  vars: {provision__topic_step: create}

- name: Set up IAM, the KMS key, the backup storage and the lease table
  ansible.builtin.import_tasks: services.yml

- name: Create the instances
  ansible.builtin.import_tasks: machines.yml

- name: Start to create the load balancers
  ansible.builtin.include_tasks: balancer.yml
  loop: "{{ primacy_balancers | default([]) }}"
  loop_control: {loop_var: provision__side}
  vars:
    provision__balancer: >-
      {{ ['create', provision_vpc.vpc.id, postgresql_port, primacy_check_port]
      + provision_subnets | rejectattr('public') | map(attribute='name') | map('extract', provision_subnet_ids) | list }}

- name: Create the NAT gateways
  ansible.builtin.include_tasks: nat_gateways.yml
  when: primacy_egress == 'nat-gateway' and provision_gateway_azs | reject('in', provision_settled_gateways) | list | length > 0

- name: Create the interface endpoint for EC2
  ansible.builtin.include_tasks: interface_endpoint.yml
  when: primacy_egress == 'endpoints'

- name: Create the route tables
  ansible.builtin.import_tasks: routes.yml

- name: Connect to the partner's VPC, and create the witness
  ansible.builtin.include_role:
    name: partner
    tasks_from: connect
  when: primacy_pair is truthy

- name: Create the gateway endpoints
  ansible.builtin.import_tasks: endpoints.yml

- name: Verify the instances, and modify their data volumes
  ansible.builtin.import_tasks: verify.yml

- name: Finish the Instance Connect Endpoint
  ansible.builtin.include_tasks: await_connect_endpoint.yml
  loop: "{{ provision_connect.result.awaited | default([]) }}"
  loop_control: {loop_var: provision_awaited}
  when: not ansible_check_mode
