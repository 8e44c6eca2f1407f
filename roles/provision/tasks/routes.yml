---
- name: Look up the existing route tables
  primacy.primacy.controller:
    program: survey
    step: tables
    request: {cluster: "{{ primacy_cluster | string }}", region: "{{ primacy_region }}", vpc_id: "{{ provision_vpc.vpc.id }}"}
  register: provision__tables_listed
  check_mode: false

# A default route is written only if it is missing or dead. The agents own the routes to the virtual IPs, and any default route through
# another zone's NAT instance, so those are kept.
- name: Create a private route table per zone, with its default route, and a public one
  amazon.aws.ec2_vpc_route_table:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    # By ID, because a lookup by tags would create a second table whenever primacy_tags changes.
    lookup: "{{ 'id' if provision_table_id else 'tag' }}"
    route_table_id: "{{ provision_table_id or omit }}"
    subnets: >-
      {{ item.subnets | map('extract', provision_subnet_ids) | difference(provision_subnets_with_table + [provision_planned_subnet_id]) }}
    purge_subnets: false
    routes: >-
      {{ [{'dest': '0.0.0.0/0'} | combine(item.target)]
      if item.target and provision_table_id not in provision_ways_out else [] }}
    purge_routes: false
    tags: "{{ provision_tags | combine({'Name': provision_table_name, 'primacy:table': item.kind}) }}"
    purge_tags: false
  loop: "{{ provision_tables | rejectattr('name', 'in', provision_settled_tables) }}"
  loop_control: {label: "{{ item.name }}"}
  async: "{{ provision_async }}"
  poll: 0
  changed_when: ansible_check_mode and provision_table_jobs is changed # otherwise wait.yml reports it
  register: provision_table_jobs
  vars:
    provision_table_name: "{{ primacy_cluster }}-{{ item.name }}"
    provision_table_id: "{{ provision_own_tables[provision_table_name] | default('') }}"

- name: Wait for the route tables
  ansible.builtin.include_tasks: wait.yml
  when: provision_table_jobs.results | length > 0
  vars:
    provision_jobs: "{{ provision_table_jobs.results }}"

- name: Add a default route to existing route tables that lack one
  amazon.aws.ec2_vpc_route_table:
    vpc_id: "{{ provision_vpc.vpc.id }}"
    lookup: id
    route_table_id: "{{ item.key }}"
    routes: ["{{ {'dest': '0.0.0.0/0'} | combine(item.value) }}"]
    purge_routes: false
  loop: "{{ provision_without_way_out | dict2items if primacy_vpc_id and provision_named_subnets else [] }}"
  loop_control: {label: "{{ item.key }}"}

# A table that check mode has not created has no tags.
- name: Record the private route tables
  ansible.builtin.set_fact:
    provision_route_table_ids: >-
      {{ ((provision__written | map(attribute='route_table') | list + provision_settled_tables.values() | list)
      | selectattr('tags', 'defined') | selectattr('tags.primacy:table', 'equalto', 'private')
      | map(attribute='id') | list + provision_named_table_ids | default([])) | unique | sort }}
  vars:
    provision__written: "{{ provision_finished if provision_table_jobs.results else [] }}"
