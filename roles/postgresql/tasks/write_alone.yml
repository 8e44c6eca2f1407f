---
# For apply_settings.yml, after try_alone.yml.
- name: Write the new settings
  ansible.builtin.import_tasks: write_settings.yml

# It always reloads, because an interrupted run may have written the files.
- name: Put the settings into effect
  ansible.builtin.import_tasks: activate.yml
  vars:
    postgresql__activation: {reloads: true}
