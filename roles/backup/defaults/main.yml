---
backup_cluster: "{{ primacy_stanza }}"
backup_region: "{{ primacy_region }}"
backup_bucket: "{{ primacy_backup_bucket_name }}"
backup_kms_key: "{{ primacy_backup_kms_key }}"
# Empty: the AWS default endpoint, whose certificate every host trusts.
backup_s3_endpoint: "{{ (primacy_endpoint_urls | default({}, true)).s3 | default('', true) | urlsplit('netloc') }}"
backup_s3_ca_file: "{{ primacy_s3_ca_file }}"
backup_retention_days: "{{ primacy_backup_retention_days }}"
backup_window: "{{ primacy_backup_window }}"
backup_data_dir: "{{ postgresql_data_dir }}"
backup_postgres_port: "{{ postgresql_port }}"
