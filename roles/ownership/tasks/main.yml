---
# Refuses foreign resources that have one of the cluster's names, and then gives the cluster's own their missing tags.
- name: Look up whose the resources are, and tag the cluster's own
  ansible.builtin.import_tasks: list.yml
  vars:
    ownership__step: tag

- name: Refuse foreign resources that have one of the cluster's names
  ansible.builtin.assert:
    that: ownership_found.result.problems | length == 0
    quiet: true
    fail_msg: |-
      {% for problem in ownership_found.result.problems %}
      {{ problem }}
      {% endfor %}
      Nothing was changed.
