"""AWS adapters for DynamoDB, EC2 and S3: the only users of botocore."""
