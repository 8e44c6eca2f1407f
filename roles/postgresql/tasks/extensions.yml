---
# For update.yml, on every node. Only the primary creates any, and only in the databases that exist.
- name: Create the extensions
  primacy.primacy.declared_objects:
    port: "{{ postgresql_port }}"
    extensions: >-
      {{ postgresql__extensions | primacy.primacy.extensions_supported | primacy.primacy.extensions_declared(postgresql__is_sized) }}
    only_possible: true
  register: postgresql__made

- name: Report the extensions that were left out
  ansible.builtin.import_tasks: waiting.yml
