---
- name: "Secrets Manager: {{ cluster_secrets__step }}"
  primacy.primacy.controller:
    program: secret_store
    step: "{{ cluster_secrets__step }}"
    request: "{{ cluster_secrets__request | combine(cluster_secrets__more | default({})) }}"
  environment: "{{ primacy_tag_environment }}"
  register: cluster_secrets__done
  run_once: true
  check_mode: false # the program changes nothing in AWS then
