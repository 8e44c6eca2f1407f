---
upgrade_check_only: false
upgrade_without_backup: false
upgrade_allow_reindex: false
upgrade_hold_back: ""
upgrade_join: ""
upgrade_go_back: ""
upgrade_restore_roles: false
upgrade_remove_old: false
upgrade_verify_max_rate: 50
upgrade_discard_standby: false
upgrade_pair_part: ""
upgrade_pair_copies: ""
