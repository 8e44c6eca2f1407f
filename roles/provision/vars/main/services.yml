---
# The requests of tasks/services.yml, each to the program of its name in src/primacy/controller.
provision__roles_request:
  cluster: "{{ primacy_cluster | string }}"
  region: "{{ primacy_region }}"
  trust: "{{ lookup('ansible.builtin.file', 'assume-role.json') | from_json }}"
  roles: "{{ provision_iam_roles | selectattr('is_needed') | items2dict(key_name='name', value_name='role') }}"
  unneeded: "{{ provision_iam_roles | rejectattr('is_needed') | map(attribute='name') | list }}"
  path: "{{ primacy_iam_path }}"
  boundary: "{{ primacy_iam_boundary | default('', true) }}"
  policies: "{{ primacy_iam_policies | default([], true) }}"

# An existing key policy is kept; it may have been changed, for example to let another account restore EBS snapshots. The key is never
# deleted: without it, every volume and snapshot that it encrypts is lost.
provision__key_request:
  region: "{{ primacy_region }}"
  cluster: "{{ primacy_cluster | string }}"
  policy: "{{ lookup('primacy.primacy.template', 'key-policy.json.j2') | from_json | to_json }}"

# Clusters share one table (the partition key is the cluster's name), so a stack's tags must be merged, which amazon.aws cannot do.
provision__table_request:
  region: "{{ primacy_region }}"
  cluster: "{{ primacy_cluster | string }}"
  table: "{{ primacy_store_table | string }}"
  template: "{{ lookup('ansible.builtin.file', 'store.yml') }}"

provision__has_own_bucket: "{{ primacy_backup | bool and primacy_backup_bucket == 'create' }}"
provision__bucket_request:
  region: "{{ primacy_region }}"
  cluster: "{{ primacy_cluster | string }}"
  bucket: "{{ provision_backup_bucket_name }}"
  kms_key: "{{ primacy_backup_kms_key }}"
  version_days: "{{ primacy_backup_version_days | int }}"

provision__copy_request:
  region: "{{ primacy_region }}"
  cluster: "{{ primacy_cluster | string }}"
  bucket: "{{ provision_backup_bucket_name }}"
  copy: "{{ provision_backup_copy }}"
provision_backup_copy:
  region: "{{ primacy_backup_copy_region or (primacy_region if primacy_backup_copy_bucket else '') }}"
  bucket: "{{ primacy_backup_copy_bucket }}"
  account: "{{ primacy_backup_copy_account | string }}"
  retention_days: "{{ primacy_backup_retention_days | int | string }}"
  version_days: "{{ primacy_backup_version_days | int | string }}"
  kms_key: "{{ primacy_backup_copy_kms_key }}"
  source_kms_key: "{{ primacy_backup_kms_key }}"
  iam_prefix: "{{ primacy_iam_prefix }}"
  iam_path: "{{ primacy_iam_path }}"
  iam_boundary: "{{ primacy_iam_boundary }}"
