---
rolling__is_primary: "{{ rolling__status.rc == 0 and (rolling__status.stdout | from_json).holder == inventory_hostname }}"
rolling__drains: "{{ rolling_stops_postgresql and (primacy_node_hosts | length > 1 or inventory_hostname in primacy_replica_hosts) }}"
# A switchover waits no longer than the maintenance window lasts, but for a minute at least. None: while it advances.
rolling__max_wait_s: "{{ [update_until | int - now().timestamp() | int, 60] | max if update_until | default(0) | int > 0 else none }}"
