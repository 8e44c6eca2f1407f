---
# The request to src/primacy/controller/ownership/network.py. The needs are known only in a play with the role provision.
ownership_network:
  vpc_id: "{{ primacy_vpc_id }}"
  cidr: "{{ primacy_vpc_cidr }}"
  private: "{{ primacy_private_subnet_ids }}"
  public: "{{ primacy_public_subnet_ids }}"
  shared: "{{ primacy_shared_route_table_ids }}"
  private_cidrs: "{{ primacy_private_cidrs }}"
  public_cidrs: "{{ primacy_public_cidrs }}"
  way_out: "{{ primacy_egress }}"
  isolates: "{{ (primacy_fencing | default({}, true)).method | default('none') == 'isolate' }}"
  connect_endpoint: "{{ provision_connect_endpoint | default(false) | bool }}"
  groups: "{{ provision_network_needs.groups | default([]) | map(attribute='name') | list }}"
  services: "{{ provision_network_needs.services | default([]) }}"
