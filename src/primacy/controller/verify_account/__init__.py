"""Tests on a real AWS account what Primacy assumes about EC2 and STS."""
