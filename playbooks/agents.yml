---
- name: Discover the cluster
  ansible.builtin.import_playbook: internal/discover.yml

- name: Issue the certificates that are due
  ansible.builtin.import_playbook: internal/certificates.yml

- name: Keep this released name working
  ansible.builtin.import_playbook: internal/agents.yml

- name: Update the exporters and Prometheus, including their certificates
  ansible.builtin.import_playbook: internal/prometheus.yml

- name: Hand the read replicas back to the autoscaler
  ansible.builtin.import_playbook: internal/release_replicas.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
