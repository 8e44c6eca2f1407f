---
# Takes verify_case: the refusal's name, and what is wrong.
- name: Ask for it, and look at the answer
  vars:
    preflight_asks_the_account: false
    primacy_ha_stack: "{{ verify_case.stack | default('pgpool') }}"
    primacy_fencing: {}
    primacy_mode: "{{ verify_case.mode | default('async') }}"
    primacy_profile: "{{ verify_case.profile | default('balanced') }}"
    primacy_node_count: "{{ verify_case.nodes | default(1) }}"
    primacy_vpc_cidr: "{{ verify_case.vpc | default(hostvars[inventory_hostname].primacy_vpc_cidr) }}"
    preflight__subnet_cidrs: "{{ verify_case.subnets | default(primacy_private_cidrs + primacy_public_cidrs) }}"
    primacy_endpoints: [{name: writer, vip: "{{ verify_case.vip | default(primacy_vip_writer) }}"}]
  block:
    - name: Ask for it
      ansible.builtin.include_role:
        name: preflight

    - name: Notice that it passed
      ansible.builtin.fail:
        msg: It passed.
  rescue:
    - name: Was it refused by its name?
      ansible.builtin.assert:
        that: ansible_failed_result | to_json is search(verify_case.name ~ ':')
        quiet: true
        fail_msg: "{{ verify_case }} should have been refused, preflight said: {{ ansible_failed_result | to_json }}"
