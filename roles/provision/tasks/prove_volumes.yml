---
- name: Ask EC2 about the machines' volumes
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.read_volumes', provision_region]
      + provision_standing.instances | map(attribute='instance_id') }}
  register: provision_volumes
  changed_when: false
  # A new volume is attached before it is shown as attached.
  until: >-
    provision_standing.instances | map(attribute='instance_id')
    | difference(provision_volumes.stdout | from_json | map(attribute='instance')) | length == 0
    or provision_volumes.attempts >= 20
  retries: 20
  delay: 3

- name: Has every machine its volumes, encrypted by the key that was asked for?
  ansible.builtin.assert:
    that:
      - provision_bare | length == 0
      - provision_clear | length == 0
      - provision_other_key | length == 0
    quiet: true
    fail_msg: >-
      VolumesNotAsAsked: without a volume: {{ provision_bare | join(', ') | default('no machine', true) }};
      not encrypted: {{ provision_clear | join(', ') | default('none', true) }};
      by another key than '{{ provision_key_arn }}': {{ provision_other_key | join(', ') | default('none', true) }}.
      HINT: EBS encrypts a volume when it is made, never later. Replace node after node: terminate a standby, delete its
      data volume, run this again.
  vars:
    provision_found: "{{ provision_volumes.stdout | from_json }}"
    provision_bare: >-
      {{ provision_standing.instances | map(attribute='instance_id')
      | difference(provision_found | map(attribute='instance')) }}
    provision_clear: "{{ provision_found | rejectattr('encrypted') | map(attribute='id') }}"
    # Which key is the account's default is the account's to choose.
    provision_other_key: >-
      {{ provision_found | selectattr('encrypted') | rejectattr('key', 'equalto', provision_key_arn)
      | map(attribute='id') if provision_key_arn else [] }}
