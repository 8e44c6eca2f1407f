---
- name: Look up whose the roles and the key pair are
  ansible.builtin.include_role:
    name: ownership
    tasks_from: list
  when: ownership_found.result is not defined

# The nodes' role goes last: it tells the region of the others, if they are from a release.
- name: Delete the instance profiles
  amazon.aws.iam_instance_profile:
    name: "{{ item }}"
    state: absent
  loop: "{{ teardown_ours | selectattr('kind', 'equalto', 'instance profile') | map(attribute='name') | reverse | list }}"

- name: Delete the instances' IAM roles and their inline policies
  primacy.primacy.controller:
    program: delete_iam_roles
    request:
      region: "{{ primacy_region }}"
      names: >-
        {{ teardown_ours | selectattr('kind', 'equalto', 'IAM role') | map(attribute='name') | select('search', '-(db|mon|host)$')
        | reverse | list }}
      dry: "{{ ansible_check_mode }}"
  check_mode: false

- name: Delete the EC2 key pair
  amazon.aws.ec2_key:
    name: "{{ item }}"
    state: absent
  loop: "{{ teardown_ours | selectattr('kind', 'equalto', 'key pair') | map(attribute='name') }}"

- name: Report the roles, profiles and key pairs of the same names that are kept
  ansible.builtin.debug:
    msg: "The {{ item.kind }} {{ item.name }} was kept: it does not belong to {{ primacy_cluster }} in {{ primacy_region }}."
  loop: >-
    {{ teardown_found | rejectattr('standing', 'equalto', 'ours')
    | selectattr('kind', 'in', ['IAM role', 'instance profile', 'key pair']) }}
  loop_control: {label: "{{ item.name }}"}
