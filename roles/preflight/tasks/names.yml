---
# The cluster's name is used as the lease's partition key, in tags, and in the names of security groups and, by default, IAM roles.
- name: Check the cluster name
  ansible.builtin.assert:
    that: primacy_cluster is match('^[a-z0-9][a-z0-9-]{0,39}$')
    quiet: true
    fail_msg: >-
      BadClusterName: primacy_cluster is '{{ primacy_cluster }}'; expected 1 to 40 lowercase letters, digits and hyphens, not starting
      with a hyphen. HINT: give each cluster of an account its own name; they can share the lease table. The same name in another region
      needs its own primacy_iam_prefix.

- name: Check the endpoint names
  ansible.builtin.assert:
    that: item.name is match('^[a-z0-9][a-z0-9-]{0,62}$')
    quiet: true
    fail_msg: >-
      BadEndpointName: primacy_endpoints contains the name '{{ item.name }}'; expected lowercase letters, digits and hyphens. HINT: the
      first endpoint is usually called writer.
  loop: "{{ primacy_generation_endpoints }}"
  loop_control: {label: "{{ item.name }}"}

- name: Check that endpoint names and addresses are unique
  ansible.builtin.assert:
    that: primacy_generation_endpoints | map(attribute=item) | unique | length == primacy_generation_endpoints | length
    quiet: true
    fail_msg: >-
      EndpointTwice: primacy_endpoints has the {{ item }}s {{ primacy_generation_endpoints | map(attribute=item) | join(', ') }}.
      HINT: two endpoints cannot share one {{ item }}.
  loop: [name, vip]

- name: Check that endpoints list only nodes of this cluster
  ansible.builtin.assert:
    that:
      - item.nodes | length > 0
      - item.nodes | difference(preflight_nodes) | length == 0
      - item.nodes | unique | length == item.nodes | length
      - item.target | default('primary') != 'primary'
    quiet: true
    fail_msg: >-
      EndpointNodesUnfit: the endpoint '{{ item.name }}' (target '{{ item.target | default('primary') }}') lists the nodes
      [{{ item.nodes | join(', ') }}]; the cluster has {{ preflight_nodes | join(', ') }}. HINT: list some of these, each once, or remove
      `nodes`. An endpoint for the primary takes no `nodes`: it follows the primary.
  loop: "{{ primacy_generation_endpoints | selectattr('nodes', 'defined') }}"
  loop_control: {label: "{{ item.name }}"}
  vars:
    preflight_nodes: "{{ preflight__nodes | sort }}"
