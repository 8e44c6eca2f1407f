---
# Tries on your account what AWS's documents leave open and Primacy assumes. Needs no cluster, and touches none.
#   ansible-playbook playbooks/verify_account.yml -i inventory/NAME
#   … -e verify_account_confirm=yes
- name: Verify what is assumed of the account
  hosts: localhost
  any_errors_fatal: true
  gather_facts: false
  vars_prompt:
    - name: verify_account_confirm
      prompt: >-
        This makes a VPC and one t3.nano for about five minutes, which costs less than 0.01 USD, and removes them again. Type yes
      private: false
  tasks:
    - name: Did a person say yes?
      ansible.builtin.assert:
        that: verify_account_confirm | string | lower in ['yes', 'true']
        quiet: true
        fail_msg: >-
          NotConfirmed: verify_account_confirm is '{{ verify_account_confirm }}', expected 'yes'. Nothing was made.
          HINT: type yes, or say -e verify_account_confirm=yes.

    # It removes what it made, also when it fails or is stopped; what a killed run left, the next one removes first.
    - name: Try it
      ansible.builtin.command:
        chdir: "{{ playbook_dir }}/../src"
        argv:
          - "{{ ansible_playbook_python }}"
          - -mprimacy.verify_account
          - "{{ primacy_region }}"
          - "{{ primacy_azs | first }}"
          - "{{ provision_image_owner | default('136693071363') }}"
          - "{{ provision_image_name | default('debian-13-amd64-*') }}"
      register: verify_account_told
      changed_when: false

    - name: Say what was found
      ansible.builtin.debug:
        msg: "{{ 'as assumed' if item.as_assumed else 'different' }}: {{ item.behaviour }} ({{ item.found }}){{
          '' if item.as_assumed else '. This means: ' ~ item.means }}."
      loop: "{{ verify_account_told.stdout | from_json }}"
      loop_control: {label: "{{ item.behaviour }}"}

    - name: Is everything as assumed?
      ansible.builtin.assert:
        that: verify_account_different | length == 0
        quiet: true
        fail_msg: >-
          AccountDiffers: {{ verify_account_different | length }} of {{ verify_account_told.stdout | from_json | length }}
          behaviours differ from what Primacy assumes: {{ verify_account_different | join('; ') }}. What was made for the test is
          removed. HINT: the lines above say what each means.
      vars:
        verify_account_different: >-
          {{ verify_account_told.stdout | from_json | rejectattr('as_assumed') | map(attribute='behaviour') }}
