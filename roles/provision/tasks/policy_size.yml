---
# Part of preflight. A value that is not known yet is replaced by one of the greatest length.
- name: Check that the nodes' inline policies fit IAM's limit
  ansible.builtin.assert:
    that: provision__chars | map('last') | sum <= 10240
    quiet: true
    fail_msg: >-
      PoliciesTooLarge: the inline policies of the IAM role {{ primacy_iam_prefix }}-db would have
      {{ provision__chars | map('last') | sum }} characters ({{ provision__chars | map('join', ' ') | join(', ') }}), and IAM allows 10240.
      Nothing was changed. HINT: set rotate_days to 0 for some roles (docs/how-to/rotation.md), or list fewer buckets and keys in the
      primacy_s3 settings.
  vars:
    provision__later_policies:
      backup: "{{ lookup('ansible.builtin.template', 'backup-policy.json.j2') | from_json if provision_backup | bool else {} }}"
      volume-keys: "{{ provision_key_policy if provision_needs_key_policy else {} }}"
      restore: >-
        {{ lookup('ansible.builtin.template', role_path ~ '/../restore/templates/read-policy.json.j2', template_vars=provision__restore)
        | from_json }}
    provision__restore:
      restore_kms_key: "{{ provision__key }}"
      restore__plan: {bucket: "{{ 'b' * 63 }}", region: "{{ provision_region }}"}
    provision__chars: "{{ (provision_node_policies | combine(provision__later_policies) | primacy.primacy.policy_sizes).items() | list }}"
    provision__account: "123456789012"
    provision__key: arn:aws:kms:{{ provision_region }}:{{ provision__account }}:key/{{ 'k' * 36 }}
    provision_volume_keys: ["{{ provision__key }}", "{{ provision__key }}"] # the default key may have changed once
    provision_caller: {account: "{{ provision__account }}"}
    provision_named_table_ids: >-
      {{ ['rtb-' ~ 'f' * 17] * (provision_private_subnet_ids | length + provision_shared_route_table_ids | length) }}
    primacy_writer_record: "{{ {'zone_id': 'Z' * 32, 'name': primacy_writer_name} if primacy_writer_name else {} }}"
    primacy_pair: >-
      {{ primacy_pair_record.partner | default({'cluster': primacy_partner.cluster, 'region': primacy_partner.region,
      'backup': {'bucket': 'b' * 63, 'stanza': primacy_partner.cluster ~ '-g99', 'kms_key': provision__key}}, true)
      if primacy_partner else {} }}
