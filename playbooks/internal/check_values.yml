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

    # The importing playbook names itself in check_not_in_a_pair.
    - name: Refuse what a pair cannot do
      ansible.builtin.assert:
        that: not primacy_is_paired
        quiet: true
        fail_msg: >-
          NotInAPair: {{ check_not_in_a_pair }} does not work in a cluster with a partner. Nothing was changed. HINT: run `failoverctl
          region detach`, remove primacy_partner and run site.yml. Afterwards, build a new standby cluster.
      when: check_not_in_a_pair | default('') != ''

    # Two generations are in `db` if `primacy migrate finish` was interrupted.
    - name: Refuse to change a cluster with two generations
      ansible.builtin.assert:
        that: check_live | map('extract', hostvars) | map(attribute='ec2_tags.primacy:generation', default='1') | unique | length < 2
        quiet: true
        fail_msg: >-
          TwoGenerations: a blue/green upgrade has not ended, and this playbook would change only some of the nodes {{ check_live | sort |
          join(', ') }}. Nothing was changed. HINT: run `primacy migrate finish` or `primacy migrate abort` first.
      when: not check_allows_two_generations | default(false) | bool and check_only is not defined
      vars:
        check_live: "{{ groups['db'] | default([]) + groups['db_next'] | default([]) }}"

- name: Fetch the secrets
  ansible.builtin.import_playbook: fetch_secrets.yml
