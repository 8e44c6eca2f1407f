---
- name: Name the cluster's KMS keys, which are never deleted
  ansible.builtin.debug:
    msg: >-
      The KMS key {{ item }} was kept, and still incurs charges. HINT: if nothing that it encrypts is needed any more, schedule its
      deletion in the KMS console.
  loop: "{{ teardown_ours | selectattr('kind', 'equalto', 'KMS key') | map(attribute='name') | list }}"
