---
argument_specs:
  main:
    short_description: Preflight checks
    options:
      preflight_asks_the_account: {type: bool, description: "Also check the AWS account: quotas, instance types, AMI and IAM permissions."}
