---
# Changes nothing, so preflight runs it too.
- name: Look up the issuers of the tokens for IAM logins
  primacy.primacy.controller:
    program: iam_issuers
    request:
      region: "{{ primacy_region }}"
      principals: "{{ iam_login__principals }}"
      given: "{{ postgresql_iam_issuers | default({}, true) }}"
  register: iam_login__issuers
  check_mode: false
  run_once: true
