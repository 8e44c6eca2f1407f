---
argument_specs:
  main:
    short_description: IAM logins
    description: Has no variables of its own. It follows postgresql_iam_logins and postgresql_iam_issuers.
    options: {}
