"""AWS adapters for DynamoDB and EC2: the agent's only users of botocore."""
