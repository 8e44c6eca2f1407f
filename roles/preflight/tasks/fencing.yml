---
- name: Is the fencing one that exists?
  ansible.builtin.assert:
    that:
      - preflight_fencing.keys() | difference(['method', 'when_unanswered', 'timeout_s', 'undo']) | length == 0
      - preflight_fencing.method | default('none') in ['none', 'stop-instance', 'isolate']
      - preflight_fencing.when_unanswered | default('promote') in ['promote', 'wait']
      - preflight_fencing.undo | default('person') in ['person', 'automatic']
      - (preflight_fencing.timeout_s | default(60)) is number and preflight_fencing.timeout_s | default(60) > 0
    quiet: true
    fail_msg: >-
      FencingMissing: primacy_fencing is {{ preflight_fencing }}, expected method none, stop-instance or isolate,
      when_unanswered promote or wait, undo person or automatic, timeout_s in seconds.
      HINT: see docs/concepts/fencing.md; without primacy_fencing nobody is fenced, and the gate alone keeps one writer.

# A network ACL is a subnet's. app1 stands in the last zone, and the NAT instances have subnets of their own.
- name: Has every node a subnet of its own, where its subnet is to be cut off?
  ansible.builtin.assert:
    that: preflight_fencing.method | default('none') != 'isolate' or preflight_node_count | int < preflight_azs | length
    quiet: true
    fail_msg: >-
      IsolateNeedsSubnets: primacy_fencing.method is isolate with {{ preflight_node_count }} nodes in
      {{ preflight_azs | length }} zones ({{ preflight_azs | join(', ') }}); a network ACL cuts off a whole subnet, so
      it takes a zone per node and one more, which app1 is in.
      HINT: use stop-instance, or name more zones and their subnets.

- name: Is every node alone in its subnet, where its subnet is to be cut off?
  ansible.builtin.assert:
    that: preflight_fencing.method | default('none') != 'isolate' or preflight_way_out != 'endpoints'
    quiet: true
    fail_msg: >-
      IsolateNeedsNoEndpoint: primacy_fencing has method isolate and primacy_way_out is endpoints, which do not work together:
      the interface endpoint has an interface in each node's subnet, and a subnet with anything else in it is never cut off.
      HINT: use method stop-instance, or another way out.

- name: Is somebody there to let back who was cut off?
  ansible.builtin.assert:
    that: preflight_fencing.method | default('none') != 'isolate' or preflight_fencing.undo | default('person') == 'person'
    quiet: true
    fail_msg: >-
      IsolateNeedsAPerson: primacy_fencing has method isolate and undo automatic, which do not work together: an isolated
      node cannot report that it is healthy. HINT: use undo person, or method stop-instance.

- name: Does Pacemaker get the fencing that it needs?
  ansible.builtin.assert:
    that:
      - preflight_fencing.method | default('none') == 'stop-instance'
      - preflight_fencing.when_unanswered | default('promote') == 'wait'
      - preflight_fencing.undo | default('person') == 'automatic'
    quiet: true
    fail_msg: >-
      PacemakerNeedsFencing: primacy_fencing is {{ preflight_fencing }} and ha_stack is pacemaker; expected method stop-instance,
      when_unanswered wait and undo automatic. Pacemaker promotes nobody before the lost node's machine is off, and counts on its
      return. HINT: leave primacy_fencing out, or set ha_stack to agents.
  when: preflight_stack == 'pacemaker'

- name: Is there a zone for the third vote of two nodes?
  ansible.builtin.assert:
    that: preflight_azs | unique | length >= 3 or groups['quorum'] | default([]) | length > 0
    quiet: true
    fail_msg: >-
      QuorumHostMissing: ha_stack is pacemaker with 2 nodes, and primacy_azs names {{ preflight_azs | unique | length }} zones
      ({{ preflight_azs | join(', ') }}), expected 3: if one node fails, the other goes on by the vote of a small host in a third
      zone. HINT: name a third zone and its subnets, or set primacy_node_count to 3, or ha_stack to agents.
  when: preflight_stack == 'pacemaker' and preflight_node_count | int == 2
