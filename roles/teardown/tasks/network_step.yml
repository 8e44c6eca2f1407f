---
# Takes teardown__step and teardown__vpc_ids, and sets teardown_outcomes, one for each VPC.
- name: Run the network step {{ teardown__step }}
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -mprimacy.controller.network, "{{ teardown__step }}"]
    stdin: "{{ teardown__request | to_json }}"
  loop: "{{ teardown__vpc_ids }}"
  register: teardown__ran
  changed_when: teardown__ran.rc == 0 and (teardown__ran.stdout | from_json).changed
  check_mode: false
  vars:
    teardown__request:
      cluster: "{{ teardown_cluster | string }}"
      region: "{{ teardown_region }}"
      vpc_id: "{{ item }}"
      named: "{{ [teardown_named_vpc_id] + teardown_named_ids }}"
      private: "{{ primacy_private_subnet_ids | default([]) }}"
      virtual_ips: "{{ teardown_virtual_ips }}"
      check: "{{ ansible_check_mode }}"

- name: Record the step's outcome
  ansible.builtin.set_fact:
    teardown_outcomes: "{{ teardown__ran.results | map(attribute='stdout') | map('from_json') | list }}"
