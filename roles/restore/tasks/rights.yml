---
# Runs on the controller. `restore__rights` is `present` during the restore, then `absent`.
- name: Grant or revoke the nodes' read access to the backups
  amazon.aws.iam_policy:
    iam_type: role
    iam_name: "{{ primacy_iam_prefix }}-db"
    policy_name: restore
    policy_json: "{{ lookup('primacy.primacy.template', 'read-policy.json.j2') }}"
    state: "{{ restore__rights }}"
    region: "{{ primacy_region }}"
  when: restore__rights == 'absent' or primacy_copy_of is falsy

# Any other restore continues on its node when the run is interrupted.
- name: Grant a copy read access to the backups until this run ends
  primacy.primacy.temporary_policy:
    region: "{{ primacy_region }}"
    role: "{{ primacy_iam_prefix }}-db"
    name: restore
    document: "{{ lookup('primacy.primacy.template', 'read-policy.json.j2') }}"
  when: restore__rights == 'present' and primacy_copy_of is truthy and not ansible_check_mode
