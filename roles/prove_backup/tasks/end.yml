---
# Runs on the controller.
- name: Look up this run's test instance
  amazon.aws.ec2_instance_info:
    region: "{{ primacy_region }}"
    filters: "{{ prove_backup__filters | combine({'tag:primacy:proof-run': prove_backup__began | string}) }}"
  register: prove_backup__made
  until: prove_backup__made is succeeded
  retries: 5
  delay: 10

- name: Terminate the test instance
  primacy.primacy.controller:
    program: terminate_instances
    request:
      region: "{{ primacy_region }}"
      instance_ids: "{{ prove_backup__made.instances | map(attribute='instance_id') }}"
  register: prove_backup__ended
  until: prove_backup__ended is succeeded
  retries: 5
  delay: 10
  when: prove_backup__made.instances | length > 0
