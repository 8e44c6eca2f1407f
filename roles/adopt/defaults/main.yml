---
# The host whose data the cluster starts from. Empty: none, and existing data is refused.
adopt_host: "{{ postgresql_adopt_host }}"
# true: the data is in postgresql_data_dir. Otherwise its path on that host.
adopt_data_dir: "{{ postgresql_adopt_data_dir }}"
# Allow the existing server to be stopped through its systemd unit.
adopt_stop: "{{ postgresql_adopt_stop }}"
adopt_version: "{{ postgresql_version }}"
adopt_place: "{{ postgresql_data_dir }}"
# Directories that PostgreSQL can write to, and where tablespaces are therefore allowed.
adopt_data_mount: "{{ postgresql_data_mount }}"
adopt_writable_paths: "{{ postgresql_writable_paths | default([]) }}"
adopt_secrets_dir: "{{ primacy_secrets_dir }}"
adopt_extension_packages: "{{ postgresql_extension_packages | default([], true) + primacy_extension_packages | default([]) }}"
