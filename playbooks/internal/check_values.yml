---
# Validates the variables against the roles' argument specs, without contacting AWS or a host. The importing playbook may set check_only, a
# regular expression for the start of the names to check.
- name: Validate the variables
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  tasks:
    # Each host once per run, so hosts that were just created are checked too. Later roles validate again what they write.
    - name: Check the declared settings and database objects
      ansible.builtin.assert:
        that: check_problems | length == 0
        quiet: true
        fail_msg: |-
          {% for problem in check_problems %}
          {{ problem }}
          {% endfor %}
          Nothing was changed.
      when: check_hosts | length > 0
      vars:
        check_hosts: "{{ groups['all'] | union(['localhost']) | difference(check_validated | default([])) | sort }}"
        check_problems: "{{ hostvars | primacy.primacy.inventory_problems(check_hosts, check_only | default('')) }}"

- name: Fetch the secrets
  ansible.builtin.import_playbook: fetch_secrets.yml
