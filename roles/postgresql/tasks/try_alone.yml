---
# For apply_settings.yml, which has read the node's files into primacy__installed. Changes nothing.
- name: Render the new settings
  ansible.builtin.import_tasks: render.yml

- name: Compare the installed files with the inventory's
  ansible.builtin.set_fact:
    postgresql__obstacles: >-
      {{ primacy__installed.result.files
      | primacy.primacy.settings_obstacles(postgresql__rendered, primacy_vpc_cidr, has_pooler=primacy_pooler != 'none') }}
    postgresql__has_sizing: >-
      {{ primacy__installed.result.files['sizing.json'] | default('') == (postgresql__sizing_json if postgresql__is_sized else '')
      and (not postgresql__is_sized or 'sizing.conf' in primacy__installed.result.files) }}
    postgresql__new_networks: >-
      {{ primacy__installed.result.files | primacy.primacy.new_networks(postgresql__rendered, primacy_vpc_cidr) }}

- name: Refuse changes that other parts of the cluster must follow
  ansible.builtin.fail:
    msg: >-
      NeedsWholeApply: on {{ inventory_hostname }}, {{ postgresql__reasons | join(', and ') }}. Nothing was changed. HINT: run `primacy
      apply` without --only.
  when: postgresql__reasons | length > 0
  vars:
    postgresql__reasons: >-
      {{ postgresql__obstacles + (['postgresql_confined would keep out ' ~ postgresql__new_networks | join(', ')]
      if postgresql__new_networks and postgresql_confined | bool else []) }}

- name: Test the new settings
  ansible.builtin.import_tasks: try_settings.yml
