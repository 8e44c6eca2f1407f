---
- name: Check the fencing settings
  ansible.builtin.assert:
    that:
      - preflight__fencing.keys() | difference(['method', 'on_timeout', 'timeout_s', 'undo']) | length == 0
      - preflight__fencing.method | default('none') in ['none', 'stop-instance', 'isolate']
      - preflight__fencing.on_timeout | default('promote') in ['promote', 'wait']
      - preflight__fencing.undo | default('manual') in ['manual', 'automatic']
      - (preflight__fencing.timeout_s | default(60)) is number and preflight__fencing.timeout_s | default(60) > 0
    quiet: true
    fail_msg: >-
      FencingMissing: primacy_fencing is {{ preflight__fencing }}; expected method none, stop-instance or isolate, on_timeout promote
      or wait, undo manual or automatic, and timeout_s in seconds. HINT: see docs/concepts/fencing.md. Without primacy_fencing no node is
      fenced, and the gate alone prevents a second writer.

# A network ACL applies to a whole subnet. app1 is in the last zone, and NAT instances have their own subnets.
- name: Check that isolation has a separate subnet for every node
  ansible.builtin.assert:
    that: preflight__fencing.method | default('none') != 'isolate' or preflight__node_count | int < primacy_azs | length
    quiet: true
    fail_msg: >-
      IsolateNeedsSubnets: primacy_fencing.method is isolate with {{ preflight__node_count }} nodes in {{ primacy_azs | length }} zones
      ({{ primacy_azs | join(', ') }}). A network ACL isolates an entire subnet, so this needs one zone per node and another for other
      hosts. HINT: use stop-instance, or add zones and their subnets.

- name: Check that Pacemaker has the fencing it needs
  ansible.builtin.assert:
    that:
      - preflight__fencing.method | default('none') == 'stop-instance'
      - preflight__fencing.on_timeout | default('promote') == 'wait'
      - preflight__fencing.undo | default('manual') == 'automatic'
    quiet: true
    fail_msg: >-
      PacemakerNeedsFencing: primacy_fencing is {{ preflight__fencing }} and primacy_ha_stack is pacemaker; expected method stop-instance,
      on_timeout wait and undo automatic. Pacemaker promotes no node until the failed instance has stopped, and expects that instance
      to return. HINT: remove primacy_fencing, or revert primacy_ha_stack.
  when: primacy_ha_stack == 'pacemaker'

- name: Check that a two-node Pacemaker cluster has a zone for its quorum host
  ansible.builtin.assert:
    that: primacy_azs | unique | length >= 3 or groups['quorum'] | default([]) | length > 0
    quiet: true
    fail_msg: >-
      QuorumHostMissing: primacy_ha_stack is pacemaker with 2 nodes, but primacy_azs has {{ primacy_azs | unique | length }} zones
      ({{ primacy_azs | join(', ') }}), expected 3. If one node fails, the other needs the vote of a small host in a third zone.
      HINT: add a third zone and its subnets, or set primacy_node_count to 3, or revert primacy_ha_stack.
  when: primacy_ha_stack == 'pacemaker' and preflight__node_count | int == 2
