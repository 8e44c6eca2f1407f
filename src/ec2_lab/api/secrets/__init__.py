"""Secrets Manager and Parameter Store: moto's, with AWS's limits, staging labels and KMS permissions."""
