---
- name: Turn IAM logins on
  hosts: db
  become: true
  gather_facts: false
  vars:
    postgresql_iam_logins: [{role: orders, principals: ["arn:aws:iam::123456789012:role/orders"]}]
  pre_tasks:
    - name: Enable outbound identity federation in the lab
      ansible.builtin.command:
        argv: ["{{ ansible_playbook_python }}", -c, "import boto3; boto3.client('iam').enable_outbound_web_identity_federation()"]
      register: converge_enabled
      changed_when: false
      failed_when: converge_enabled.rc != 0 and 'FeatureEnabled' not in converge_enabled.stderr
      check_mode: false
      become: false
      delegate_to: localhost
  roles:
    - role: iam_login
