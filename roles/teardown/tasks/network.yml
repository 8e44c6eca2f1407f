---
# Gateways and endpoints take minutes.
- name: Delete the cluster's network, except for what others need
  ansible.builtin.import_tasks: network_step.yml
  vars: {teardown__step: remove, teardown__vpc_ids: ["{{ teardown_vpc_id }}"]}

- name: Record the retained parts of the network
  ansible.builtin.set_fact:
    teardown__kept: >-
      {%- set lines = [] -%}
      {%- for one in teardown_outcome.kept -%}
      {{- lines.append('The ' ~ one.kind ~ ' ' ~ one.id ~ ' was kept for ' ~ one.needed_by[:3] | join(', ')
      ~ (' and others.' if one.needed_by[3:] else '.')) -}}
      {%- endfor -%}
      {%- if lines -%}
      {{- lines.append('HINT: the last cluster that uses a gateway or an endpoint deletes it. For the rest, run this playbook again'
      ~ ' when they are gone.') -}}
      {%- endif -%}
      {%- for name in teardown_outcome.left_by -%}
      {{- lines.append("The inventory names a network that is left of the cluster '" ~ name
      ~ "'. HINT: to delete it, run that cluster's teardown.yml again.") -}}
      {%- endfor -%}
      {{ teardown__kept | default([]) + lines }}
  when: (teardown_outcome.kept + teardown_outcome.left_by) | length > 0
  vars:
    teardown_outcome: "{{ teardown_outcomes | first }}"
