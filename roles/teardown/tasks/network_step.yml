---
# Takes teardown__step and teardown__vpc_ids, and sets teardown_outcomes, one for each VPC.
- name: Run the network step {{ teardown__step }}
  primacy.primacy.controller:
    program: network
    step: "{{ teardown__step }}"
    request: "{{ teardown__request }}"
  loop: "{{ teardown__vpc_ids }}"
  register: teardown__ran
  check_mode: false
  vars:
    teardown__request:
      cluster: "{{ primacy_cluster | string }}"
      region: "{{ primacy_region }}"
      vpc_id: "{{ item }}"
      named: "{{ [primacy_vpc_id] + teardown_named_ids }}"
      private: "{{ primacy_private_subnet_ids }}"
      virtual_ips: "{{ teardown_virtual_ips }}"
      dry: "{{ ansible_check_mode }}"

- name: Record the step's outcome
  ansible.builtin.set_fact:
    teardown_outcomes: "{{ teardown__ran.results | map(attribute='result') | list }}"
