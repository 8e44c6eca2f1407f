---
- name: Look up the NAT gateways
  amazon.aws.ec2_vpc_nat_gateway_info:
    filters: {vpc-id: "{{ teardown_vpc_id }}", tag:primacy:cluster: "{{ teardown_cluster }}", state: [pending, available]}
  register: teardown_nat_gateways

# Waits for deletion, because a NAT gateway blocks the release of its address and its subnet.
- name: Delete the NAT gateways
  amazon.aws.ec2_vpc_nat_gateway:
    nat_gateway_id: "{{ item }}"
    state: absent
    wait: true
  loop: "{{ teardown_nat_gateways.result | map(attribute='nat_gateway_id') }}"

- name: Look up the Elastic IP addresses
  amazon.aws.ec2_eip_info:
    filters: {tag:primacy:cluster: "{{ teardown_cluster }}"}
  register: teardown_addresses

- name: Release the NAT gateways' addresses
  amazon.aws.ec2_eip:
    public_ip: "{{ item }}"
    state: absent
  loop: >-
    {{ teardown_addresses.addresses | selectattr('tags.Name', 'defined')
    | selectattr('tags.Name', 'match', teardown_cluster ~ '-nat-') | map(attribute='public_ip') }}
  register: teardown_released
  retries: 100
  delay: 3
  until: teardown_released is succeeded
