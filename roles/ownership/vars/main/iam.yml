---
# The request to src/primacy/controller/ownership/iam.py.
ownership_iam:
  prefix: "{{ primacy_iam_prefix | string }}"
  roles: "{{ ['db'] + (['mon'] if primacy_has_prometheus else []) + (['host'] if primacy_iam_policies else []) }}"
