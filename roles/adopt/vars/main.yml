---
adopt__extension_packages: "{{ postgresql_extension_packages | default([], true) + primacy_extension_packages | default([]) }}"

adopt__bin_dir: "{{ postgresql_version | primacy.primacy.bin_dir }}"
adopt__here: "{{ inventory_hostname == postgresql_adopt_host }}"
# With -e, `true` is a string.
adopt__path: >-
  {{ postgresql_data_dir if not adopt__here or postgresql_adopt_data_dir is boolean
  or postgresql_adopt_data_dir | lower in ['true', 'yes', 'on'] else postgresql_adopt_data_dir }}
# Once the controller has recorded the cluster, nothing is adopted and existing data is expected.
adopt__is_recorded: "{{ (primacy_secrets_dir ~ '/system-identifier') is file }}"
adopt__begun: >-
  {{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/adopting') if (primacy_secrets_dir ~ '/adopting') is file else '' }}
adopt__found: "{{ adopt__inspected.result }}"
# Set by the role postgresql or by the agent.
adopt__settings_of_ours:
  - allow_alter_system
  - config_file
  - data_directory
  - fsync
  - full_page_writes
  - hba_file
  - hot_standby
  - ident_file
  - include
  - listen_addresses
  - max_slot_wal_keep_size
  - port
  - restart_after_crash
  - sync_replication_slots
  - synchronized_standby_slots
  - wal_level
  - wal_log_hints
