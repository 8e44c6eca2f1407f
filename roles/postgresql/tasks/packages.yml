---
# For the roles upgrade and prove_backup: everything that one version of PostgreSQL needs installed.
- name: Install PostgreSQL without starting it
  ansible.builtin.import_tasks: install.yml

- name: Install the extension aws_s3
  ansible.builtin.include_tasks: aws_s3.yml
  when: primacy_has_aws_s3
