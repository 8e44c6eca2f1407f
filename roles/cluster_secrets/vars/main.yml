---
cluster_secrets__are_stored: "{{ primacy_secrets == 'secrets-manager' }}"
cluster_secrets__request:
  region: "{{ primacy_region }}"
  cluster: "{{ primacy_cluster }}"
  directory: "{{ primacy_secrets_dir | expanduser | realpath }}"
  iam_prefix: "{{ primacy_iam_prefix }}"
  iam_path: "{{ primacy_iam_path }}"
  dry: "{{ ansible_check_mode }}"
# The defaults are those of roles/postgresql.
cluster_secrets__roles: >-
  {{ postgresql_roles
  | primacy.primacy.roles_published(postgresql_databases, primacy_app_database, primacy_secrets_parameters) }}
