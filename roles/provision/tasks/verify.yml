---
- name: Check that all planned instances exist, with the source/destination check off where needed
  ansible.builtin.assert:
    that:
      - provision_machines | map(attribute='name') | difference(provision_names) | length == 0
      - provision_checked | length == 0
    quiet: true
    fail_msg: >-
      MachinesDiffer: planned {{ provision_machines | map(attribute='name') | join(', ') }}, found {{ provision_names | join(', ') }};
      source/destination check still enabled on: {{ provision_checked | join(', ') | default('none', true) }}. HINT: repeat
      the command. A stopped instance does not cause this error, and is never started by it.
  when: not ansible_check_mode
  vars:
    provision_names: "{{ provision_standing.instances | map(attribute='tags.Name') }}"
    provision_checked: >-
      {{ provision_standing.instances | selectattr('tags.primacy:role', 'in', provision_node_roles + ['nat'])
      | selectattr('source_dest_check') | map(attribute='tags.Name') }}

- name: Check that no instance is pending and every node has its data volume
  ansible.builtin.assert:
    that:
      - provision_pending | length == 0
      - provision_without_data_volume | length == 0
    quiet: true
    fail_msg: >-
      MachinesNotReady: still pending after five minutes: {{ provision_pending | join(', ') | default('none', true) }}; without a data
      volume on /dev/sdf: {{ provision_without_data_volume | join(', ') | default('none', true) }}. HINT: repeat the command.
      `aws ec2 describe-instances` shows why an instance does not start. Reattach any volume that was detached manually.
  when: not ansible_check_mode
  vars:
    provision_pending: >-
      {{ provision_standing.instances | selectattr('state.name', 'equalto', 'pending') | map(attribute='tags.Name') }}

- name: Verify that every volume is encrypted
  ansible.builtin.include_tasks: prove_volumes.yml

- name: Check that every instance requires IMDSv2 with a hop limit of 1
  ansible.builtin.assert:
    that: provision_loose | length == 0
    quiet: true
    fail_msg: >-
      MetadataNotGuarded: IMDSv1 or a hop limit above 1 is allowed on {{ provision_loose | join(', ') }}. HINT: aws ec2
      modify-instance-metadata-options --http-tokens required --http-put-response-hop-limit 1 --instance-id ID
      --region {{ primacy_region }}
  when: not ansible_check_mode
  vars:
    provision_loose: >-
      {{ (provision_standing.instances | rejectattr('metadata_options.http_tokens', 'equalto', 'required') | list
      + provision_standing.instances | rejectattr('metadata_options.http_put_response_hop_limit', 'equalto', 1) | list)
      | map(attribute='tags.Name') | unique | sort }}
