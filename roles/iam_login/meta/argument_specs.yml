---
argument_specs:
  main:
    short_description: The verifier of IAM logins
    description: Runs the verifier while `postgresql_iam_logins` has entries, and removes it otherwise.
    options: {}
