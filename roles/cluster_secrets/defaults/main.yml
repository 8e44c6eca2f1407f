---
cluster_secrets_passwords: "{{ ['replication', 'rewind', 'app'] + primacy_password_files | default([]) }}"
# A node's certificate is renewed when it has fewer days left than this.
cluster_secrets_renew_days: 90
cluster_secrets_node_days: 825
cluster_secrets_ca_days: 3650
