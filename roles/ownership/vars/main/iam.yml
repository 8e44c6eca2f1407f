---
# The request to src/primacy/ownership/iam.py.
ownership_iam: {}
