---
# The request to src/primacy/controller/ownership/network.py. The needs are known only in a play with the role provision.
ownership_network:
  vpc_id: "{{ primacy_vpc_id | default('') }}"
  cidr: "{{ primacy_vpc_cidr }}"
  private: "{{ primacy_private_subnet_ids | default([]) }}"
  public: "{{ primacy_public_subnet_ids | default([]) }}"
  shared: "{{ primacy_shared_route_table_ids | default([]) }}"
  private_cidrs: "{{ primacy_private_cidrs | default([]) }}"
  public_cidrs: "{{ primacy_public_cidrs | default([]) }}"
  way_out: "{{ primacy_way_out | default('nat-instances') }}"
  isolates: "{{ (primacy_fencing | default({}, true)).method | default('none') == 'isolate' }}"
  connect_endpoint: "{{ provision_connect_endpoint | default(false) | bool }}"
  groups: "{{ provision_network_needs.groups | default([]) | map(attribute='name') | list }}"
  services: "{{ provision_network_needs.services | default([]) }}"
