---
# The zone of each node. An existing node stays where it is; a new one goes to the zone with the fewest nodes.
provision_node_zones: >-
  {%- set there = provision_before.instances | default([]) | selectattr('tags.primacy:role', 'in', provision_node_roles) | list -%}
  {{ dict(there | map(attribute='tags.Name') | zip(there | map(attribute='placement.availability_zone'))) }}
provision_node_roles: [db, db_next]
provision_node_names: >-
  {%- set first = primacy_first_node_number | default(1) -%}
  {{ range(first, first + provision_node_count | int) | map('regex_replace', '^', 'db') | list }}
provision_node_tags: >-
  {{ ({'primacy:generation': primacy_generation | string} if primacy_generation > 1 else {})
  | combine({'primacy:role': 'db_next'} if primacy_builds_next_generation else {}) }}
# The next generation takes the zones of the current one, which have egress.
provision_node_azs: >-
  {%- set others = primacy_other_hosts | default([]) -%}
  {%- set zones = dict(provision_node_names | zip(others | select('in', provision_node_zones) | map('extract', provision_node_zones)))
  | combine(provision_node_zones) -%}
  {%- set taken = zones | reject('match', 'read[0-9]') | reject('in', others) | map('extract', zones) | list -%}
  {%- set planned = [] -%}
  {%- for name in provision_node_names -%}
  {%- if name not in zones -%}
  {%- set loads = [] -%}
  {%- for az in provision_azs -%}
  {{- loads.append(taken | select('equalto', az) | list | length) -}}
  {%- endfor -%}
  {{- taken.append(provision_azs[loads.index(loads | min)]) -}}
  {%- endif -%}
  {{- planned.append(zones[name] | default(taken | last)) -}}
  {%- endfor -%}
  {{ planned }}
# Read replicas take turns among the nodes' zones, which have egress and the endpoints.
provision_replicas: >-
  {%- set zones = provision_node_azs | unique | list -%}
  {%- set planned = [] -%}
  {%- for name in primacy_replica_names | default([]) -%}
  {{- planned.append({'name': name, 'role': 'db', 'az': provision_node_zones[name] | default(zones[loop.index0 % zones | length])}) -}}
  {%- endfor -%}
  {{ planned }}
provision_has_replicas: "{{ provision_replicas | length > 0 or primacy_replica_hosts | default([]) | length > 0 }}"
# Every zone with a node gets a NAT instance or NAT gateway; the other zones use a neighbour's.
provision_nat_azs: "{{ provision_azs | select('in', provision_node_azs) | list if provision_way_out == 'nat-instances' else [] }}"
# No NAT gateway is created where an existing subnet already has a default route.
provision_gateway_azs: >-
  {%- set without = provision_azs | difference(provision_led_azs | default([])) -%}
  {{ (without | select('in', provision_node_azs) | list or without[:1]) if provision_way_out == 'nat-gateway' else [] }}

provision_machines: >-
  {%- set machines = [] -%}
  {%- for az in provision_nat_azs -%}
  {{- machines.append({'name': 'nat-' ~ az[-1], 'role': 'nat', 'az': az}) -}}
  {%- endfor -%}
  {%- for az in provision_node_azs -%}
  {{- machines.append({'name': provision_node_names[loop.index0], 'role': 'db', 'az': az}) -}}
  {%- endfor -%}
  {{- machines.extend(provision_replicas) -}}
  {{- machines.append({'name': 'app1', 'role': 'app', 'az': provision_azs | last}) -}}
  {%- for az in provision_quorum_azs -%}
  {{- machines.append({'name': 'quorum1', 'role': 'quorum', 'az': az}) -}}
  {%- endfor -%}
  {%- if provision_has_prometheus -%}
  {{- machines.append({'name': 'mon1', 'role': 'mon', 'az': provision_azs | last}) -}}
  {%- endif -%}
  {{ machines }}
provision_has_prometheus: "{{ primacy_has_prometheus | default(false) }}"
# A two-node Pacemaker cluster needs a quorum host in a third zone, unless the inventory already has its own.
provision_quorum_azs: >-
  {{ (provision_azs | difference(provision_node_azs))[:1]
  if provision_ha_stack == 'pacemaker' and provision_node_count | int == 2
  and groups['quorum'] | default([]) | difference(['quorum1']) | length == 0 else [] }}
provision_new_types: >-
  {{ provision_machines | rejectattr('name', 'in', provision_before.instances | map(attribute='tags.Name', default='') | list)
  | map(attribute='role') | map('extract', provision_instance_types) | unique | list }}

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

provision_tags:
  primacy:cluster: "{{ provision_cluster }}"

# All volumes are encrypted gp3. The data volume is kept when its instance is terminated.
provision_root_volume:
  device_name: /dev/xvda
  ebs: >-
    {{ {'volume_type': 'gp3', 'volume_size': provision_root_volume_gib | int, 'delete_on_termination': true}
    | combine(provision_encryption) }}
provision_data_volume:
  device_name: /dev/sdf
  ebs: >-
    {{ {'volume_type': 'gp3', 'volume_size': [provision_data_volume_gib | int, provision_largest.stdout | default(0) | int,
    partner_found.volume_gib | default(0) | int] | max,
    'delete_on_termination': false} | combine(provision_encryption, provision_data_volume_speed) }}
provision_data_volume_speed: >-
  {{ {'iops': primacy_data_volume_iops | default(0) | int, 'throughput': primacy_data_volume_throughput | default(0) | int}
  | dict2items | selectattr('value') | items2dict }}
# Without a key, a volume uses the account's default EBS key.
provision_encryption: "{{ {'encrypted': true} | combine({'kms_key_id': provision_key_arn} if provision_key_arn else {}) }}"
provision_key_arn: >-
  {{ provision_made_key.key_arn | default('') if provision_kms_key == 'create' else provision_kms_key }}
provision_key_alias: alias/primacy-{{ provision_cluster }}

provision_stanza_name: "{{ provision_cluster }}{{ '' if primacy_generation == 1 else '-g' ~ primacy_generation }}"
provision_backup_copy_bucket: >-
  {{ ['primacy', provision_cluster, provision_backup_caller.account, provision_backup_copy_region, 'copy'] | join('-') }}
# Must match primacy_backup_bucket_name, which the roles on the hosts use.
provision_backup_bucket_name: >-
  {{ provision_backup_bucket if provision_backup_bucket != 'create'
  else ['primacy', provision_cluster, provision_backup_caller.account, provision_region] | join('-') }}

provision_security_groups: >-
  {%- set wanted = [] -%}
  {%- for group in provision_all_groups | rejectattr('name', 'in', provision_needless_groups) -%}
  {%- set ports = [9100, 9187, primacy_monitor_port | int] if group.name == 'db' else [9100] -%}
  {%- set scrapes = [{'proto': 'tcp', 'ports': ports, 'cidr_ip': provision_scrapers}] if provision_scrapers else [] -%}
  {%- set partner = provision_partner_rules if group.name == 'db' else [] -%}
  {{- wanted.append(group if group.name == 'api' else group | combine({'rules': group.rules + scrapes + partner})) -}}
  {%- endfor -%}
  {{ wanted }}
# By address, because a rule cannot name a security group of another region.
provision_partner_rules: >-
  {{ [{'proto': 'tcp', 'ports': [failover_agent_replication_port | default(5433) | int, provision_peer_port],
  'cidr_ip': primacy_pair.network}] if primacy_pair | default({}) else [] }}
# mon1's subnet, not its security group: groups are created in parallel, and deleted in any order. Scrapes also need a certificate.
provision_scrapers: >-
  {%- set subnet = provision_subnets | rejectattr('public') | last -%}
  {{ ([provision_vpc_cidr if subnet.id else subnet.cidr] if provision_has_prometheus else [])
  | union(primacy_prometheus_cidrs | default([], true)) | sort }}
provision_needless_groups: >-
  {{ (['api'] if provision_way_out != 'endpoints' else []) + (['nat'] if provision_way_out != 'nat-instances' else [])
  + (['quorum'] if provision_ha_stack != 'pacemaker' or provision_node_count | int != 2 else [])
  + ([] if provision_has_prometheus else ['mon']) }}
provision_peer_port: "{{ failover_agent_peer_port | default(8009) | int }}"
provision_all_groups:
  - name: db
    description: PostgreSQL from the VPC, replication and agents among the nodes
    rules:
      - {proto: tcp, ports: [22], cidr_ip: "{{ provision_vpc_cidr }}"}
      - proto: tcp
        ports: "{{ [postgresql_port | default(5432) | int] + ([provision_check_port | int] if provision_check_port | int else []) }}"
        cidr_ip: "{{ [provision_vpc_cidr] | union(provision_client_networks) }}"
      - {proto: tcp, ports: ["{{ provision_pool_port }}"], cidr_ip: "{{ [provision_vpc_cidr] | union(provision_client_networks) }}"}
      - proto: tcp
        ports: "{{ [failover_agent_replication_port | default(5433) | int, provision_peer_port, primacy_monitor_port | int] }}"
        group_name: "{{ provision_cluster }}-db"
      - proto: udp
        ports: "{{ [provision_peer_port] + ([5405] if provision_ha_stack == 'pacemaker' else []) }}" # Corosync
        group_name: "{{ provision_cluster }}-db"
  - name: app
    description: Nothing but SSH from the VPC
    rules: [{proto: tcp, ports: [22], cidr_ip: "{{ provision_vpc_cidr }}"}]
  - name: nat
    description: Everything the VPC sends out
    rules: [{proto: all, cidr_ip: "{{ provision_vpc_cidr }}"}]
  - name: quorum
    description: The third vote of two nodes, and SSH from the VPC
    rules:
      - {proto: tcp, ports: [22], cidr_ip: "{{ provision_vpc_cidr }}"}
      - {proto: tcp, ports: [5403], cidr_ip: "{{ provision_vpc_cidr }}"}
  - name: mon
    description: SSH from the VPC
    rules: [{proto: tcp, ports: [22], cidr_ip: "{{ provision_vpc_cidr }}"}]
  - name: api
    description: EC2's interface endpoint, from the VPC
    rules: [{proto: tcp, ports: [443], cidr_ip: "{{ provision_vpc_cidr }}"}]

# The security group allows every network that pg_hba.conf allows.
provision_client_networks: >-
  {{ provision_client_cidrs + provision_hba_entries | primacy.primacy.hba_networks
  + postgresql_iam_logins | default([]) | primacy.primacy.iam_networks }}

provision_fencing_method: "{{ provision_fencing.method | default('none') }}"

# Check mode cannot start background jobs.
provision_async: "{{ ansible_check_mode | ternary(0, 600) }}"

# A new instance does not list its data volume immediately.
provision_without_data_volume: >-
  {%- set names = [] -%}
  {%- for machine in provision_standing.instances if machine.tags['primacy:role'] in provision_node_roles
  and '/dev/sdf' not in machine.block_device_mappings | map(attribute='device_name') -%}
  {{- names.append(machine.tags.Name) -}}
  {%- endfor -%}
  {{ names }}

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

# Names and IDs of the route tables with a working default route, including one that an agent moved to another zone's NAT instance.
provision_ways_out: >-
  {%- set names = [] -%}
  {%- set away = provision_standing.instances | rejectattr('state.name', 'in', ['pending', 'running'])
  | map(attribute='instance_id') | list -%}
  {%- for table in provision_tables_before.route_tables -%}
  {%- for route in table.routes if route.destination_cidr_block | default('') == '0.0.0.0/0'
  and route.state == 'active' and route.instance_id | default('') not in away
  and (provision_way_out != 'nat-gateway' or route.instance_id | default('') not in provision_nat_ids) -%}
  {{- names.extend([table.id, table.tags.Name | default('')]) -}}
  {%- endfor -%}
  {%- endfor -%}
  {{ names }}
# Subnets that already have a route table, which an operator may have changed.
provision_subnets_with_table: >-
  {{ provision_tables_before.route_tables | map(attribute='associations') | flatten
  | selectattr('subnet_id', 'defined') | map(attribute='subnet_id') }}

# Per service, the nodes' route tables that lack a gateway endpoint.
provision_tables_without: >-
  {%- set without = {} -%}
  {%- for service in ['dynamodb', 's3'] -%}
  {{- without.update({service: provision_node_table_ids | difference(provision_endpoints.vpc_endpoints
  | selectattr('service_name', 'equalto', 'com.amazonaws.' ~ provision_region ~ '.' ~ service)
  | map(attribute='route_table_ids') | flatten)}) -}}
  {%- endfor -%}
  {{ without }}
# The cluster's own gateway endpoints, by service.
provision_own_endpoints: >-
  {%- set own = provision_endpoints.vpc_endpoints
  | selectattr('tags', 'contains', {'key': 'primacy:cluster', 'value': provision_cluster}) | list -%}
  {{ dict(own | map(attribute='service_name') | map('split', '.') | map('last') | zip(own | map(attribute='vpc_endpoint_id'))) }}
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
