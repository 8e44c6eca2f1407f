---
# rolling__leaves: it never returns, so no commit may wait for it. rolling__may_be_down: a refusal is no failure.
- name: Take the standby out of the sync set and move its readers
  primacy.primacy.host_program:
    name: service
    arguments:
      step: take_out
      node: "{{ inventory_hostname }}"
      has_balancer: "{{ primacy_has_reader_balancer }}"
      may_block_commits: "{{ not rolling__leaves | default(false) }}"
      may_be_down: "{{ rolling__may_be_down | default(false) }}"
  register: rolling__taken_out
