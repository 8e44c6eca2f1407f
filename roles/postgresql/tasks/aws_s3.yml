---
# Installs the extensions aws_s3 and aws_commons for postgresql_version, and their program (docs/how-to/s3-import-export.md).
- name: Find PostgreSQL's directory for extensions
  primacy.primacy.host_program:
    name: find_share_dir
    arguments: {bin_dir: "{{ postgresql__bin_dir }}"}
  register: postgresql__share
  check_mode: false
  failed_when: postgresql__share.result | default('') == '' and not ansible_check_mode # which has not installed PostgreSQL

- name: Install the extension aws_s3, its program and the list of buckets
  primacy.primacy.file_set:
    entries: >-
      {{ (role_path ~ '/files/aws_s3') | primacy.primacy.aws_s3_entries(program_dir=postgresql__s3_dir, program=postgresql__s3_program,
      share_dir=postgresql__s3_share_dir, settings=postgresql__s3_settings | to_nice_json) }}
  vars:
    postgresql__s3_dir: /usr/local/lib/primacy-aws-s3
    postgresql__s3_program: "{{ 'aws_s3.__main__' | primacy.primacy.host_program_files(postgresql__s3_dir ~ '/transfer.py') }}"
    postgresql__s3_share_dir: "{{ postgresql__share.result | default('') }}"
    postgresql__s3_settings:
      import_buckets: "{{ primacy_s3_import_buckets }}"
      export_buckets: "{{ primacy_s3_export_buckets }}"
      region: "{{ primacy_region }}"
      endpoint_url: "{{ (primacy_endpoint_urls | default({}, true)).s3 | default('', true) }}"
      ca_file: "{{ primacy_s3_ca_file }}"
