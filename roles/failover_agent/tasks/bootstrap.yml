---
# Runs until the controller has recorded the cluster (L6).
- name: Adopt the data before the agent receives the bootstrap token
  ansible.builtin.include_tasks: adopt.yml
  when: failover_agent__adopts != '' and not ansible_check_mode

- name: Install the bootstrap token
  primacy.primacy.file_set:
    entries: [{path: "{{ failover_agent__token }}", content: "{{ primacy_bootstrap_token }}\n", mode: "0600"}]
  no_log: true
  register: failover_agent__token_written
