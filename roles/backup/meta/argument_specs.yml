---
argument_specs:
  main:
    short_description: Backups
    options:
      backup_s3_endpoint: {type: str, description: "Host or host:port of S3. Empty: the AWS default."}
