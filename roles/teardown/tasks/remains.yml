---
- name: Look up what remains of the cluster
  primacy.primacy.controller:
    program: remains
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      table: "{{ primacy_store_table | string }}"
      volumes: "{{ teardown_left.volumes | map(attribute='id') | list }}"
      copy_region: "{{ '' if primacy_backup_copy_bucket | default('') else primacy_backup_copy_region | default('', true) }}"
      copy: "{{ teardown_bucket.result.copies[0] | default('') }}"
      in_use: "{{ teardown__kinds | dict2items | selectattr('value') | map(attribute='key') | list }}"
  environment: "{{ primacy_tag_environment }}"
  register: teardown__remains
  vars:
    teardown__kinds:
      table: true
      buckets: "{{ teardown_backup | bool }}"
      log groups: "{{ primacy_has_cloudwatch }}"
      secrets: "{{ primacy_secrets == 'secrets-manager' }}"
      KMS keys: "{{ primacy_secrets == 'secrets-manager' or primacy_kms_key == 'create' }}"

- name: Name everything that remains
  ansible.builtin.debug:
    msg: >-
      {{ ([teardown__heading] + teardown__lines if teardown__lines else ['Nothing of ' ~ primacy_cluster ~ ' remains in AWS.'])
      + (['The secrets directory ' ~ primacy_secrets_dir ~ ' remains on this controller.'] if primacy_secrets_dir is directory else []) }}
  vars:
    teardown__heading: "These remain of {{ primacy_cluster }} in AWS. Most of them are billed until you delete them:"
    teardown__lines: >-
      {{ (teardown__remains.result.remains + teardown__kept | default([]) + [partner__done.result.warning | default('')]
      + (['The backups in your bucket ' ~ primacy_backup_bucket ~ '.'] if primacy_backup | bool and primacy_backup_bucket != 'create'
      else [])) | select | unique | list }}
