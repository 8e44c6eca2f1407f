---
# EC2 takes minutes, so the rest of the cluster is created meanwhile; await_connect_endpoint.yml waits.
- name: Create an Instance Connect Endpoint unless the VPC has one
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: >-
      {{ [ansible_playbook_python, '-mprimacy.controller.connect_endpoint', 'create', provision_region, provision_cluster,
      provision_vpc.vpc.id] + provision_connect_subnets | map('extract', provision_subnet_ids) | list }}
  environment: "{{ primacy_tag_environment }}"
  register: provision_connect
  changed_when: provision_connect.rc == 0 and (provision_connect.stdout | from_json).changed
