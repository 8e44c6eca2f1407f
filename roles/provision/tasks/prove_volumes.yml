---
- name: Look up the instances' volumes
  primacy.primacy.controller:
    program: read_volumes
    request:
      region: "{{ primacy_region }}"
      instance_ids: "{{ provision_standing.instances | map(attribute='instance_id') }}"
  register: provision_volumes
  check_mode: false
  # EC2 lists a new volume as attached only after a delay.
  until: >-
    provision_standing.instances | map(attribute='instance_id')
    | difference(provision_volumes.result | default([]) | map(attribute='instance')) | length == 0
    or provision_volumes.attempts >= 20
  retries: 20
  delay: 3

- name: Check that every volume is encrypted with the configured key
  ansible.builtin.assert:
    that:
      - provision_bare | length == 0
      - provision_clear | length == 0
      - provision_other_key | length == 0
    quiet: true
    fail_msg: >-
      VolumesNotAsAsked: instances without a volume: {{ provision_bare | join(', ') | default('none', true) }}; unencrypted volumes:
      {{ provision_clear | join(', ') | default('none', true) }}; volumes with a key other than '{{ provision_key_arn }}':
      {{ provision_other_key | join(', ') | default('none', true) }}. HINT: EBS encrypts a volume only at creation. Run
      `primacy replace --all -e check_may_differ=primacy_kms_key`, and the same with each other host's name in place of --all.
  when: replace_request is not defined # the other hosts' turn is yet to come
  vars:
    provision_found: "{{ provision_volumes.result }}"
    provision_bare: >-
      {{ provision_standing.instances | map(attribute='instance_id')
      | difference(provision_found | map(attribute='instance')) }}
    provision_clear: "{{ provision_found | rejectattr('encrypted') | map(attribute='id') }}"
    # Without a configured key, any key is accepted: the account chooses its default.
    provision_other_key: >-
      {{ provision_found | selectattr('encrypted') | rejectattr('key', 'equalto', provision_key_arn)
      | map(attribute='id') if provision_key_arn else [] }}

- name: Allow the nodes to start instances with the key that their volumes have
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ primacy_iam_prefix }}-db"
    policy_name: volume-keys
    policy_json: "{{ provision_key_policy | to_json }}"
    state: present
  when: provision_needs_key_policy
  vars:
    provision_node_ids: >-
      {{ provision_standing.instances | selectattr('tags.primacy:role', 'in', provision_node_roles) | map(attribute='instance_id') }}
    provision_volume_keys: >-
      {{ provision_volumes.result | selectattr('instance', 'in', provision_node_ids) | map(attribute='key') | unique | sort }}
