---
- name: Look up the resources with the cluster's names or tags
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -mprimacy.controller.ownership, "{{ ownership__step | default('list') }}"]
    stdin: >-
      {{ {'cluster': primacy_cluster, 'region': primacy_region, 'network': ownership_network, 'iam': ownership_iam,
      'services': ownership_services} | to_json }}
  environment: "{{ primacy_tag_environment }}"
  register: ownership_found
  changed_when: ownership__step is defined and ownership_found.rc == 0 and (ownership_found.stdout | from_json).untagged | length > 0
  check_mode: false
  vars:
    primacy_instance: {id: i-0} # a placeholder for the inventory's ProxyCommand
