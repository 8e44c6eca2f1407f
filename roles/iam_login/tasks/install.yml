---
- name: Find the issuers
  ansible.builtin.import_tasks: issuers.yml

# The verifier reads the settings for every login.
- name: Write the verifier's settings and unit, and start it, or restart it with a new release or unit
  primacy.primacy.file_set:
    entries:
      - {path: "{{ iam_login__settings_file }}", content: "{{ iam_login__settings | to_nice_json }}\n"}
      - {path: "{{ iam_login__unit }}", content: "{{ lookup('ansible.builtin.file', 'failover-iam-login.service') }}\n"}
    units:
      - name: failover-iam-login.service
        reads: [/opt/failover-agent/current, "{{ iam_login__unit }}"]
        record: /var/lib/failover-iam-login.started-with

- name: Check that the verifier answers and has the issuers' keys
  primacy.primacy.host_program:
    name: verify_iam_login
  changed_when: false
