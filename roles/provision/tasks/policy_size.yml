---
# Part of preflight. It renders the policies' own templates, with a value of the greatest length for each that is not known yet.
- name: Check that the nodes' inline policies fit IAM's limit
  ansible.builtin.assert:
    that: provision__excess == ''
    quiet: true
    fail_msg: >-
      PoliciesTooLarge: the inline policies of the IAM role {{ primacy_iam_prefix }}-db would have {{ provision__excess }}.
      Nothing was changed. HINT: set rotate_days to 0 for some roles (docs/how-to/rotation.md), or list fewer buckets and keys in the
      primacy_s3 settings.
  vars:
    provision__excess: "{{ provision__policies | primacy.primacy.policy_sizes | primacy.primacy.policy_excess }}"
    provision__policies: "{{ provision_node_policies | combine(provision__later_policies) }}"
    provision__later_policies:
      backup: "{{ provision__backup_policy if primacy_backup | bool else {} }}"
      volume-keys: "{{ provision_key_policy if provision_needs_key_policy else {} }}"
      restore: "{{ provision__reads | primacy.primacy.with_expiry if provision__is_copy | bool else provision__reads }}"
    provision__reads: "{{ lookup('primacy.primacy.template', provision__restore_template, template_vars=provision__restore) | from_json }}"
    provision__restore_template: "{{ role_path }}/../restore/templates/read-policy.json.j2"
    # Only a strict inventory needs room for restore_as_of and a copy's expiry. A lenient one may be running without it.
    provision__is_strict: "{{ primacy_strict_inventory | bool }}"
    provision__is_copy: "{{ provision__is_strict | bool and primacy_copy_of is truthy }}"

    # The templates' variables.
    provision__longest: "{{ primacy_region | primacy.primacy.longest_values(provision__tables, primacy_writer_name, primacy_partner) }}"
    provision__tables: "{{ primacy_private_subnet_ids | length + primacy_shared_route_table_ids | length }}"
    provision__restore:
      restore_kms_key: "{{ provision__longest.kms_key }}"
      restore__plan: {bucket: "{{ provision__longest.bucket }}", region: "{{ primacy_region }}", as_of_s: "{{ provision__is_strict }}"}
    provision_caller: {account: "{{ provision__longest.account }}"}
    provision_volume_keys: "{{ provision__longest.volume_keys }}"
    provision_named_table_ids: "{{ provision__longest.route_table_ids }}"
    primacy_writer_record: "{{ provision__longest.writer_record }}"
    primacy_pair: "{{ primacy_pair_record.partner | default(provision__longest.partner, true) if primacy_partner else {} }}"
