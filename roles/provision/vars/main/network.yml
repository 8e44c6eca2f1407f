---
# Every zone with a node gets a NAT instance or NAT gateway; the other zones use a neighbour's.
provision_nat_azs: "{{ provision_azs | select('in', provision_node_azs) | list if provision_way_out == 'nat-instances' else [] }}"
# No NAT gateway is created where an existing subnet already has a default route.
provision_gateway_azs: >-
  {%- set without = provision_azs | difference(provision_led_azs | default([])) -%}
  {{ (without | select('in', provision_node_azs) | list or without[:1]) if provision_way_out == 'nat-gateway' else [] }}

provision_subnets: >-
  {%- set subnets = [] -%}
  {%- for az in provision_azs -%}
  {{- subnets.append({'name': 'private-' ~ az, 'az': az, 'public': false,
  'id': provision_private_subnet_ids[loop.index0] | default(''),
  'cidr': provision_private_cidrs[loop.index0] | default('')}) -}}
  {%- if az in provision_nat_azs + provision_gateway_azs -%}
  {{- subnets.append({'name': 'public-' ~ az, 'az': az, 'public': true,
  'id': provision_public_subnet_ids[loop.index0] | default(''),
  'cidr': provision_public_cidrs[loop.index0] | default('')}) -}}
  {%- endif -%}
  {%- endfor -%}
  {{ subnets }}
# Existing subnets are used as they are.
provision_named_subnets: "{{ provision_subnets | selectattr('id') }}"
provision_own_subnets: "{{ provision_subnets | rejectattr('id') }}"
# Subnets for the Instance Connect Endpoint, those without nodes first: a subnet with another network interface is never isolated.
provision_connect_subnets: >-
  {%- set private = provision_subnets | rejectattr('public') | reverse | list -%}
  {{ (provision_subnets | selectattr('public') | list + private | rejectattr('az', 'in', provision_node_azs) | list
  + (private if provision_fencing_method != 'isolate' else [])) | map(attribute='name') | list }}

# The default route's target per zone. A zone without a NAT gateway or a running NAT instance uses another zone's.
provision_targets: >-
  {%- set targets = {} -%}
  {%- for az in provision_azs if provision_gateway_azs -%}
  {{- targets.update({az: {'gateway_id': provision_gateways[az]
  | default(provision_gateways.values() | list | first)}}) -}}
  {%- endfor -%}
  {%- for az in provision_azs if provision_nat_azs -%}
  {%- set nat_az = az if az in provision_nat_azs else provision_nat_azs[loop.index0 % (provision_nat_azs | length)] -%}
  {%- set own = 'nat-' ~ nat_az[-1] -%}
  {%- set nat = own if own in provision_nats_up else provision_nats_up | first | default(own) -%}
  {{- targets.update({az: {'network_interface_id': provision_nat_interfaces[nat] | default('')}}) -}}
  {%- endfor -%}
  {{ targets }}
provision_tables: >-
  {%- set tables = [] -%}
  {%- for subnet in provision_own_subnets | rejectattr('public') -%}
  {{- tables.append({'name': subnet.name, 'kind': 'private', 'subnets': [subnet.name],
  'target': provision_targets[subnet.az] | default({})}) -}}
  {%- endfor -%}
  {%- set public = provision_own_subnets | selectattr('public') | map(attribute='name') | list -%}
  {%- if public -%}
  {{- tables.append({'name': 'public', 'kind': 'public', 'subnets': public,
  'target': {'gateway_id': provision_igw.gateway_id}}) -}}
  {%- endif -%}
  {{ tables }}
# Route tables of existing private subnets that have no working default route.
provision_without_way_out: >-
  {%- set tables = {} -%}
  {%- for subnet in provision_named_subnets | rejectattr('public') if subnet.az in provision_targets -%}
  {%- set table = provision_tables_by_subnet[subnet.id] | default(provision_tables_by_subnet.main) -%}
  {%- if table not in provision_ways_out -%}
  {{- tables.update({table: provision_targets[subnet.az]}) -}}
  {%- endif -%}
  {%- endfor -%}
  {{ tables }}
provision_nats: "{{ provision_standing.instances | selectattr('tags.primacy:role', 'equalto', 'nat') }}"
# After a change to NAT gateways, default routes through these instances are replaced.
provision_nat_ids: "{{ provision_nats | map(attribute='instance_id') | list }}"
provision_nats_up: "{{ provision_nats | selectattr('state.name', 'in', ['pending', 'running']) | map(attribute='tags.Name') | sort }}"
provision_nat_interfaces: >-
  {{ dict(provision_nats | map(attribute='tags.Name')
  | zip(provision_nats | map(attribute='network_interfaces.0.network_interface_id'))) }}

# IDs of the route tables with a working default route, including one that an agent moved to another zone's NAT instance.
provision_ways_out: >-
  {%- set ids = [] -%}
  {%- set away = provision_standing.instances | rejectattr('state.name', 'in', ['pending', 'running'])
  | map(attribute='instance_id') | list -%}
  {%- for table in provision_tables_before.route_tables -%}
  {%- for route in table.routes if route.destination_cidr_block | default('') == '0.0.0.0/0'
  and route.state == 'active' and route.instance_id | default('') not in away
  and (provision_way_out != 'nat-gateway' or route.instance_id | default('') not in provision_nat_ids) -%}
  {{- ids.append(table.id) -}}
  {%- endfor -%}
  {%- endfor -%}
  {{ ids }}
# The IDs of the cluster's own route tables, by name.
provision_own_tables: >-
  {%- set own = {} -%}
  {%- for table in provision_tables_before.route_tables if table.tags['primacy:cluster'] | default('') == provision_cluster | string -%}
  {{- own.update({table.tags.Name | default(''): table.id}) -}}
  {%- endfor -%}
  {{ own }}
# Subnets that already have a route table, which an operator may have changed.
provision_subnets_with_table: >-
  {{ provision_tables_before.route_tables | map(attribute='associations') | flatten
  | selectattr('subnet_id', 'defined') | map(attribute='subnet_id') }}

# Credentials come from instance metadata, and DynamoDB and S3 have gateway endpoints.
provision_interface_services: >-
  {{ ['ec2'] + (['monitoring', 'logs'] if primacy_has_cloudwatch else []) + (['sns'] if primacy_sns_topic else [])
  + (['sts', 'sts-oidc'] if postgresql_iam_logins | default([]) else []) + (['secretsmanager'] if primacy_rotated_roles else []) }}
provision_endpoint_urls: "{{ primacy_endpoint_urls | default({}, true) | dict2items | selectattr('value') | map(attribute='key') | list }}"
provision_has_issuer_zones: "{{ 'sts-oidc' in provision_interface_services and 'sts_oidc' not in provision_endpoint_urls }}"
# For the checks before anything changes: src/primacy/controller/preflight/shared_network.py and src/primacy/controller/ownership/network.py.
provision_network_needs:
  groups: "{{ provision_security_groups }}"
  group_ids: "{{ primacy_security_group_ids }}"
  services: "{{ provision_interface_services if provision_way_out == 'endpoints' else [] }}"
  urls: "{{ provision_endpoint_urls }}"
  writer_dns: "{{ primacy_writer_name }}"
# The start of every request to src/primacy/controller/network.
provision_network_request:
  cluster: "{{ provision_cluster | string }}"
  region: "{{ provision_region }}"
  vpc_id: "{{ provision_vpc.vpc.id }}"
  check: "{{ ansible_check_mode }}"

# Excludes tables that only other subnets use: those get the routes to the virtual IPs and nothing else.
provision_node_table_ids: >-
  {{ provision_route_table_ids
  | difference(provision_shared_route_table_ids | difference(provision_used_table_ids | default([]))) }}

# The Elastic IP address of each zone's NAT gateway.
provision_allocations: >-
  {%- set found = {} -%}
  {%- for address in provision_addresses.addresses if address.tags.Name is defined -%}
  {{- found.update({address.tags.Name | replace(provision_cluster ~ '-nat-', ''): address.allocation_id}) -}}
  {%- endfor -%}
  {%- for result in provision_new_addresses.results if result is not skipped -%}
  {{- found.update({result.item: result.allocation_id | default('')}) -}}
  {%- endfor -%}
  {{ found }}
