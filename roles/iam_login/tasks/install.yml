---
- name: Find the issuers
  ansible.builtin.import_tasks: issuers.yml

# The verifier reads the settings for every login.
- name: Write the verifier's settings and unit
  file_set:
    entries:
      - {path: "{{ iam_login__settings_file }}", content: "{{ iam_login__settings | to_nice_json }}\n"}
      - {path: "{{ iam_login__unit }}", content: "{{ lookup('ansible.builtin.file', 'failover-iam-login.service') }}\n"}

- name: Start the verifier, and check that it answers and has the issuers' keys
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'start.sh') }}"]
  register: iam_login__started
  changed_when: iam_login__started.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false
