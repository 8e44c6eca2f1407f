---
# Changes nothing. NAT instances cannot be handed over like a NAT gateway, because only the cluster's agents repair their routes.
- name: Look up who else has egress through the cluster's NAT instances
  ansible.builtin.import_tasks: network_step.yml
  vars:
    teardown__step: cut-off
    teardown__vpc_ids: "{{ teardown_vpcs.vpcs | map(attribute='id') | union([primacy_vpc_id] | select) }}"

- name: Check that no neighbour would lose its egress
  ansible.builtin.assert:
    that: teardown_neighbours | length == 0 or teardown_cut_egress | bool
    quiet: true
    fail_msg: >-
      EgressInUse: the NAT instances of '{{ primacy_cluster }}' also serve {{ teardown_neighbours | join(', ') }}. Nothing was changed.
      HINT: point these tables to other egress, for example with aws ec2 replace-route --route-table-id ID --destination-cidr-block
      0.0.0.0/0 --nat-gateway-id ID. To cut them off instead, pass -e teardown_cut_egress=true; another cluster cannot move its virtual
      IP until `primacy -i ITS_INVENTORY apply` has created new egress.
  vars:
    teardown_neighbours: "{{ teardown_outcomes | map(attribute='cut_off') | flatten }}"
