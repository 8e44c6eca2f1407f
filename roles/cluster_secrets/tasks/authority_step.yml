---
# Takes cluster_secrets__authority_step, a step of src/primacy/controller/authority.py.
- name: Take a step in replacing the CA, {{ cluster_secrets__authority_step }}
  primacy.primacy.controller:
    program: authority
    step: "{{ cluster_secrets__authority_step }}"
    request:
      directory: "{{ primacy_secrets_dir | expanduser | realpath }}"
      days: "{{ cluster_secrets_ca_days | int }}"
      partner: "{{ primacy_partner if primacy_pair | default({}) else {} }}"
  register: cluster_secrets__authority

- name: Store the authority before it is used
  ansible.builtin.import_tasks: store.yml

- name: Publish ca.crt to the applications
  ansible.builtin.import_tasks: publish.yml
  when: cluster_secrets__authority_step != 'finish' # which does not change ca.crt
