---
# Runs on the controller.
- name: Record the start time
  ansible.builtin.set_fact:
    prove_backup__began: "{{ now().timestamp() }}"

- name: Look for other test instances
  amazon.aws.ec2_instance_info:
    region: "{{ primacy_region }}"
    filters: "{{ prove_backup__filters }}"
  register: prove_backup__before

- name: Refuse a second concurrent restore test
  ansible.builtin.assert:
    that: prove_backup__running | length == 0
    quiet: true
    fail_msg: >-
      ProofRuns: a restore test of {{ primacy_cluster }} has been running on {{ prove_backup__running | map(attribute='instance_id')
      | join(', ') }} since {{ prove_backup__running | map(attribute='launch_time') | join(', ') }}. Nothing was created. HINT: wait until
      it has finished. If that run was killed: aws ec2 terminate-instances --region {{ primacy_region }} --instance-ids
      {{ prove_backup__running | map(attribute='instance_id') | join(' ') }}
  vars:
    prove_backup__running: "{{ prove_backup__before.instances | selectattr('state.name', 'in', ['pending', 'running']) }}"

- name: Terminate test instances left by a killed run
  primacy.primacy.controller:
    program: terminate_instances
    request:
      region: "{{ primacy_region }}"
      instance_ids: "{{ prove_backup__before.instances | map(attribute='instance_id') }}"
  when: prove_backup__before.instances | length > 0

- name: Launch a test instance if the target time can be restored
  block:
    - name: Plan the restore
      ansible.builtin.include_role:
        name: restore
        tasks_from: look
      vars:
        restore_cluster: "{{ prove_backup__restore.cluster }}"
        restore_generation: "{{ primacy_generation }}"
        restore_to: "{{ prove_backup__restore.to }}"

    - name: Launch the test instance
      ansible.builtin.import_tasks: launch.yml

    # A run that started at the same time also saw no other instance.
    - name: Look for other test instances again
      amazon.aws.ec2_instance_info:
        region: "{{ primacy_region }}"
        filters: "{{ prove_backup__filters }}"
      register: prove_backup__after
  rescue:
    - name: Record why the restore failed
      ansible.builtin.set_fact:
        prove_backup__wrong: "{{ (ansible_failed_result | default({})).msg | default('the test instance was not created', true) }}"

- name: Yield to a restore test that started earlier
  when: prove_backup__first != prove_backup__began | string
  vars:
    prove_backup__first: >-
      {{ (prove_backup__after.instances | default([]) | map(attribute='tags') | map(attribute='primacy:proof-run') | sort
      + [prove_backup__began | string]) | first }}
  block:
    - name: Terminate this run's test instance
      ansible.builtin.include_tasks: end.yml

    - name: Report the concurrent restore test
      ansible.builtin.fail:
        msg: "ProofRuns: another restore test of {{ primacy_cluster }} is running. HINT: wait until it has finished."
