---
- name: Render the new settings
  ansible.builtin.import_tasks: render.yml

- name: Test the new settings
  ansible.builtin.import_tasks: try_settings.yml

- name: Write the new settings
  ansible.builtin.import_tasks: write_settings.yml
