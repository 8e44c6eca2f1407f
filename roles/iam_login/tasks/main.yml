---
# With postgresql_iam_logins, installs the following; without, removes it:
#   /etc/failover-iam-login.json   the issuers, and each role's principals
#   failover-iam-login.service     runs from the agent's release; the issuers' keys are in /var/lib/failover-iam-login
- name: Set up or remove the verifier of IAM logins
  ansible.builtin.include_tasks: "{{ 'install' if iam_login__principals else 'retire' }}.yml"
  when: iam_login__principals is truthy or not primacy__found_paths or iam_login__unit in primacy__found_paths
