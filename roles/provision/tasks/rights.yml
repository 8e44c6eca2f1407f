---
# First, because an alarm would fire once the nodes may no longer send metrics.
- name: Create the log groups, or remove the alarms if CloudWatch is switched off
  ansible.builtin.include_role:
    name: monitor
    tasks_from: cloudwatch
  vars:
    monitor__step: "{{ 'prepare' if primacy_has_cloudwatch else 'remove' }}"

- name: Create the nodes' IAM role
  amazon.aws.iam_role:
    name: "{{ provision_cluster }}-db"
    description: What a database node of {{ provision_cluster }} may do
    assume_role_policy_document: "{{ lookup('ansible.builtin.file', 'assume-role.json') }}"
    create_instance_profile: false
    tags: "{{ provision_tags }}"
    purge_tags: false

- name: Grant the role the agent's minimal permissions
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ provision_cluster }}-db"
    policy_name: failover-agent
    policy_json: >-
      {{ lookup('ansible.builtin.template', 'node-policy.json.j2') | from_json
      | combine({'Statement': primacy_s3_statements}, list_merge='append') | to_json }}
    state: present

- name: Allow the nodes to rotate exactly the secrets of roles with rotate_days
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ provision_cluster }}-db"
    policy_name: rotation
    policy_json: "{{ lookup('ansible.builtin.template', 'rotation-policy.json.j2') if primacy_rotated_roles else omit }}"
    state: "{{ 'present' if primacy_rotated_roles else 'absent' }}"
  when: primacy_secrets | default('') == 'secrets-manager'

- name: Allow the nodes to use the witness, and to read the partner's backups and rotated passwords
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ provision_cluster }}-db"
    policy_name: partner
    policy_json: "{{ provision_partner_policy | to_json if provision_partner_policy.Statement else omit }}"
    state: "{{ 'present' if provision_partner_policy.Statement else 'absent' }}"
  when: primacy_pair is truthy
  vars:
    provision_partner_policy: "{{ lookup('ansible.builtin.template', 'partner-policy.yml.j2') | from_yaml }}"

- name: Create the instance profile
  amazon.aws.iam_instance_profile:
    name: "{{ provision_cluster }}-db"
    role: "{{ provision_cluster }}-db"
    tags: "{{ provision_tags }}"
    purge_tags: false
