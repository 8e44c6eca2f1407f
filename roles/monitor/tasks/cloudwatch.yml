---
# Runs on the controller. monitor__step is `prepare` (log groups), `watch` (verify the data, then alarms and dashboard) or `remove`.
# amazon.aws has no module for dashboards, and one process is faster than a module call for each alarm.
- name: Bring CloudWatch in line with the inventory, step {{ monitor__step }}
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -mprimacy.controller.cloudwatch, "{{ monitor__step }}"]
    stdin: "{{ monitor__cloudwatch_wish | to_json }}"
  environment: "{{ primacy_tag_environment }}"
  register: monitor__cloudwatch
  changed_when: monitor__cloudwatch.rc == 0 and (monitor__cloudwatch.stdout | from_json).changed | length > 0
  check_mode: false # the program has its own

- name: Report CloudWatch's notes
  ansible.builtin.debug:
    msg: "{{ (monitor__cloudwatch.stdout | from_json).notes }}"
  when: (monitor__cloudwatch.stdout | from_json).notes | length > 0
