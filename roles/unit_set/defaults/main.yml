---
unit_set_is_on: true
unit_set_trigger: timer
unit_set_service_text: "{{ lookup('ansible.builtin.file', unit_set_name ~ '.service') }}\n"
unit_set_trigger_text: "{{ lookup('ansible.builtin.file', unit_set_name ~ '.' ~ unit_set_trigger) }}\n"
unit_set_files: []
unit_set_leftovers: []
