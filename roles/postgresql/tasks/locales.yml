---
# Runs on every node: a standby without the locale could not serve the database after a promotion.
- name: Look for missing locales of the declared databases
  primacy.primacy.host_program:
    name: find_locales
    arguments: {names: "{{ postgresql__locales }}"}
  register: postgresql__locales_seen
  check_mode: false

- name: Add the missing locales
  ansible.builtin.include_tasks: add_locales.yml
  when: postgresql__locales_seen.result.missing | length > 0
