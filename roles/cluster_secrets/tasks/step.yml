---
- name: "Secrets Manager: {{ cluster_secrets__step }}"
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv: ["{{ ansible_playbook_python }}", -m, primacy.controller.secret_store, "{{ cluster_secrets__step }}"]
    stdin: "{{ cluster_secrets__wish | combine(cluster_secrets__more | default({})) | to_json }}"
  environment: "{{ primacy_tag_environment }}"
  delegate_to: localhost
  become: false
  run_once: true
  check_mode: false # the program changes nothing in AWS then
  register: cluster_secrets__done
  changed_when: cluster_secrets__done.rc == 0 and (cluster_secrets__done.stdout | from_json).changed
