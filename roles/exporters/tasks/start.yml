---
- name: Create the role primacy_exporter and log in with it, if this node is the primary
  primacy.primacy.host_program:
    name: prepare_exporter
    arguments:
      port: "{{ postgresql_port | int }}"
      dry: "{{ ansible_check_mode }}"
  register: exporters__role
  check_mode: false
  when: exporters__on_node

- name: Link further metrics, and start the exporters, or restart them if their files have changed
  primacy.primacy.file_set:
    entries: "{{ exporters__links }}"
    units: "{{ exporters__units }}"

- name: Verify that each exporter listens, and refuses plain HTTP
  primacy.primacy.host_program:
    name: verify_exporters
    arguments: {address: "{{ primacy_private_ip }}", ports: "{{ exporters__ports.values() | list }}"}
  changed_when: false
