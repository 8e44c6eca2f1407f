---
rolling_last: false
rolling_stops_postgresql: true
rolling_lose_unlogged_rows: "{{ primacy_lose_unlogged_rows | bool or update_lose_unlogged_rows | default(false) | bool }}"
