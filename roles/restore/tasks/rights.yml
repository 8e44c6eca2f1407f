---
# Runs on the controller. `restore__rights` is `present` during the restore, then `absent`.
- name: Grant or revoke the nodes' read access to the backups
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ primacy_iam_prefix }}-db"
    policy_name: restore
    policy_json: "{{ lookup('ansible.builtin.template', 'read-policy.json.j2') }}"
    state: "{{ restore__rights }}"
    region: "{{ primacy_region }}"
