---
- name: Import the SSH public key into EC2
  amazon.aws.ec2_key:
    name: "{{ provision_cluster }}"
    key_material: "{{ lookup('ansible.builtin.file', provision_secrets_dir ~ '/ssh/id_ed25519.pub') }}"
    # The module compares keys by importing one. In check mode it cannot, and would report every key as changed.
    force: "{{ not ansible_check_mode }}"
    tags: "{{ provision_tags }}"
    purge_tags: false

- name: Look up the newest AMI for each new instance's architecture
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.images', 'choose', provision_region, provision_image_owner | string,
      provision_image_name] + provision_new_types }}
  register: provision_images
  changed_when: false
  check_mode: false
  when: provision_new_types | length > 0

# The volumes may have grown, and a new node must hold a copy of their data. The role partner has looked up the writer's.
- name: Look up the size of the largest data volume
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.data_volumes', provision_region, 'size']
      + [provision_cluster, restore_cluster | default('')] | select | map('string') | list }}
  register: provision_largest
  changed_when: false
  check_mode: false
  when: provision_new_types | length > 0

# Runs in parallel. An existing instance keeps its type, profile and security groups: to change types, the module would stop and start all
# instances at once, including fenced ones (playbooks/change_instance_type.yml does it one at a time). The state is present, not running,
# so that a stopped or fenced node stays stopped.
- name: Launch the instances
  amazon.aws.ec2_instance:
    name: "{{ item.name }}"
    state: present
    filters:
      tag:Name: "{{ item.name }}"
      tag:primacy:cluster: "{{ provision_cluster }}"
      vpc-id: "{{ provision_vpc.vpc.id }}"
      instance-state-name: [pending, running, stopping, stopped]
    image_id: "{{ omit if provision_there else (provision_images.stdout | from_json)[provision_instance_types[item.role]] }}"
    instance_type: "{{ omit if provision_there else provision_instance_types[item.role] }}"
    key_name: "{{ provision_cluster }}"
    vpc_subnet_id: >-
      {{ provision_there.subnet_id if provision_there
      else provision_subnet_ids[('public-' if item.role == 'nat' else 'private-') ~ item.az] }}
    security_groups: >-
      {{ provision_there.security_groups | default([]) | map(attribute='group_id')
      | union([provision_group_ids[item.role]]) }}
    # NAT instances forward other hosts' packets, and nodes hold virtual IPs that their interfaces do not own.
    source_dest_check: "{{ item.role in ['app', 'quorum', 'mon'] }}"
    iam_instance_profile: >-
      {{ provision_cluster ~ '-' ~ item.role
      if item.role in ['db', 'mon'] and not provision_there.iam_instance_profile | default({}) else omit }}
    volumes: "{{ [provision_root_volume] + ([provision_data_volume] if item.role == 'db' else []) }}"
    metadata_options: {http_tokens: required, http_put_response_hop_limit: 1}
    tags: "{{ provision_tags | combine({'primacy:role': item.role}, provision_node_tags if item.role == 'db' else {}) }}"
    purge_tags: false
    wait: true
  loop: "{{ provision_machines }}"
  loop_control: {label: "{{ item.name }}"}
  async: "{{ provision_async }}"
  poll: 0
  changed_when: false
  register: provision_machine_jobs
  vars:
    provision_there: "{{ provision_before.instances | selectattr('tags.Name', 'equalto', item.name) | first | default({}) }}"

- name: Wait for the instances
  ansible.builtin.include_tasks: wait.yml
  vars:
    provision_jobs: "{{ provision_machine_jobs.results }}"

# EC2 responds before an instance is running, and lists its volumes later still. verify.yml reports what is missing in the end.
- name: Wait until no instance is pending and every node has its data volume
  amazon.aws.ec2_instance_info:
    filters:
      tag:primacy:cluster: "{{ provision_cluster }}"
      vpc-id: "{{ provision_vpc.vpc.id }}"
      instance-state-name: [pending, running, stopping, stopped]
  register: provision_standing
  until: provision_settled or provision_standing.attempts >= 100
  retries: 100
  delay: 3
  vars:
    provision_settled: >-
      {{ provision_standing.instances | selectattr('state.name', 'equalto', 'pending') | length == 0
      and provision_without_data_volume | length == 0 }}
