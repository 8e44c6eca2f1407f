---
# Runs on the controller. monitor__step is `prepare` (log groups), `watch` (verify the data, then alarms and dashboard) or `remove`.
# amazon.aws has no module for dashboards, and one process is faster than a module call for each alarm.
- name: Bring CloudWatch in line with the inventory, step {{ monitor__step }}
  primacy.primacy.controller:
    program: cloudwatch
    step: "{{ monitor__step }}"
    request: "{{ monitor__cloudwatch_request }}"
  environment: "{{ primacy_tag_environment }}"
  register: monitor__cloudwatch
  check_mode: false # the program has its own

- name: Report CloudWatch's notes
  ansible.builtin.debug:
    msg: "{{ monitor__cloudwatch.result.notes }}"
  when: monitor__cloudwatch.result.notes | length > 0
