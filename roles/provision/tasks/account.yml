---
# A file of its own, because a skipped task would overwrite what it registered before.
- name: Look up the AWS account
  amazon.aws.aws_caller_info:
  register: provision_caller
