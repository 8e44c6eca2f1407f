---
- name: Write pair.json, and copy the partner's secrets
  ansible.builtin.include_tasks: check.yml
  vars: {partner__writes: true}
  when: primacy_partner is truthy

- name: End the pair
  when: primacy_partner is falsy
  block:
    - name: Record the former partner
      ansible.builtin.set_fact:
        partner_former: "{{ (primacy_pair_record.partner or {}).cluster | default('') }}"

    - name: Remove the peering and the witness, and replace the passwords for replication
      ansible.builtin.include_tasks: step.yml
      vars:
        partner__step: leave
        partner__more:
          name: "{{ primacy_writer_name }}"
          client_cidrs: "{{ primacy_client_cidrs }}"

    - name: Withdraw the nodes' permissions in the other regions
      amazon.aws.iam_policy:
        region: "{{ primacy_region }}"
        iam_type: role
        iam_name: "{{ primacy_iam_prefix }}-db"
        policy_name: partner
        state: absent
      when: partner_former != ''

# A new cluster's secrets are incomplete; the role cluster_secrets stores them.
- name: Store the secrets
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
  when: (primacy_secrets_dir ~ '/ssh') is directory
