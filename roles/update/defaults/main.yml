---
update_packages: all
update_exclude: []
update_reboot: true
update_skip_hosts: []
update_pooler_wait_s: 60
update_without_standby: false
update_accept_collations: false
update_lose_logical_slots: false
update_lose_unlogged_rows: false
update_accept_plugins: false
