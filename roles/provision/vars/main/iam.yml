---
provision_iam_roles:
  - name: "{{ primacy_iam_prefix }}-db"
    is_needed: true
    role:
      description: What a database node of {{ primacy_cluster }} may do
      inline: >-
        {{ provision_node_policies | combine({'backup': provision__backup_policy} if primacy_backup | bool else {},
        {} if provision_needs_key_policy else {'volume-keys': {}}) }}
  - name: "{{ primacy_iam_prefix }}-mon"
    is_needed: "{{ provision_has_prometheus }}"
    role:
      description: What Alertmanager of {{ primacy_cluster }} may do
      inline:
        alertmanager: >-
          {{ {'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', 'Action': 'sns:Publish', 'Resource': primacy_topic_arn}]}
          if primacy_topic_arn else {} }}
  - name: "{{ primacy_iam_prefix }}-host"
    is_needed: "{{ primacy_iam_policies is truthy }}"
    role:
      description: What the NAT, application and quorum hosts of {{ primacy_cluster }} may do
      inline: {}

# The inline policies of the nodes' role; an empty one is deleted. `volume-keys` and `restore` are put by later tasks.
provision_node_policies: >-
  {{ provision__agent_policy | primacy.primacy.inline_policies(primacy_s3_statements,
  rotation=provision__rotation_policy if primacy_has_secrets_manager else none,
  partner=provision__partner_policy if primacy_pair else none) }}
provision__agent_policy: "{{ lookup('primacy.primacy.template', 'node-policy.json.j2') | from_json }}"
# The nodes may read and write backups, but not delete them permanently.
provision__backup_policy: "{{ lookup('primacy.primacy.template', 'backup-policy.json.j2') | from_json }}"
provision__rotation_policy: >-
  {{ lookup('primacy.primacy.template', 'rotation-policy.json.j2') | from_json if primacy_rotated_roles else {} }}
provision__partner_policy: "{{ lookup('primacy.primacy.template', 'partner-policy.yml.j2') | from_yaml }}"

# To start an instance, a node needs a grant on its volumes' key. Without primacy_kms_key, only the volumes tell which key that is.
provision_needs_key_policy: "{{ primacy_kms_key == '' and (provision_fencing_method == 'stop-instance' or provision_has_replicas) }}"
provision_key_policy:
  Version: "2012-10-17"
  Statement: >-
    {{ (lookup('primacy.primacy.template', 'node-policy.json.j2', template_vars={'primacy_kms_key': 'any'}) | from_json).Statement
    | selectattr('Sid', 'equalto', 'StartItWithItsKey') | map('combine', {'Resource': provision_volume_keys}) | list }}
