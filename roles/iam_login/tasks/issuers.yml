---
# Changes nothing, so preflight runs it too.
- name: Look up the issuers of the tokens for IAM logins
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -mprimacy.controller.iam_issuers, "{{ primacy_region }}"]
    stdin: "{{ {'principals': iam_login__principals, 'issuers': postgresql_iam_issuers | default({}, true)} | to_json }}"
  register: iam_login__issuers
  changed_when: false
  check_mode: false
  become: false
  delegate_to: localhost
  run_once: true
