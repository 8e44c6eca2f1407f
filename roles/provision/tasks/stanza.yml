---
# A stanza is bound to one system identifier, and to a new one by each major upgrade. With other data, archiving would fail while
# clients write. If the controller cannot read the bucket, this finds nothing, and the first archive check fails instead.
- name: Refuse the backups of an earlier cluster
  ansible.builtin.assert:
    that: >-
      not provision_found or provision_found | map('string') | intersect(provision_own | map('string')) | length > 0
      or (not provision_own and not provision_restored and provision_begun)
    quiet: true
    fail_msg: >-
      BackupsOfAnotherCluster: the bucket {{ provision_backup_bucket_name }} contains the backups of an earlier cluster named
      '{{ provision_stanza_name }}' (system identifier {{ provision_found | first | default('') }}), and this cluster has different data.
      Nothing was changed.
      HINT: choose another primacy_cluster or primacy_backup_bucket. To continue the earlier cluster, run
      `primacy restore --to latest --into inventory/NAME`. If you no longer need its backups, delete
      primacy/backup/{{ provision_stanza_name }}/ and primacy/archive/{{ provision_stanza_name }}/ in the bucket; this keeps its named
      backups.
  vars:
    provision_found: "{{ provision_before.backed_up_systems }}"
    provision_restored: "{{ restore__preview.result.answer if restore__preview is defined else {} }}"
    provision_begun: "{{ groups['db'] | default([]) | length > 0 }}"
    provision__recorded: >-
      {{ lookup('ansible.builtin.file', primacy_identifier_file, errors='ignore')
      or (provision_begun and lookup('ansible.builtin.file', primacy_secrets_dir ~ '/adopting', errors='ignore')) }}
    provision__source: {cluster: "{{ restore_cluster | default('') }}", generation: "{{ restore_generation | default(0) | int }}"}
    provision_own: >-
      {{ provision__recorded | primacy.primacy.own_system_identifiers(provision__source | combine(provision_restored),
      {'bucket': provision_backup_bucket_name, 'cluster': primacy_cluster}) }}
