---
- name: Delete the instance profile
  amazon.aws.iam_instance_profile:
    name: "{{ teardown_cluster }}-db"
    state: absent

- name: Delete the IAM role and its policies
  amazon.aws.iam_role:
    name: "{{ teardown_cluster }}-db"
    state: absent

- name: Delete the EC2 key pair
  amazon.aws.ec2_key:
    name: "{{ teardown_cluster }}"
    state: absent
