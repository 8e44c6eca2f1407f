---
# Installs the secrets directory's certificates on every host, and has each service use them. PostgreSQL and PgBouncer reload.
- name: Install PostgreSQL's certificates
  hosts: db:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Install PostgreSQL's certificates
      ansible.builtin.include_role:
        name: postgresql
        tasks_from: certificates

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Install the certificates of the agents and monitors
  ansible.builtin.import_playbook: agents.yml

- name: Install the certificates of the poolers and the application hosts
  hosts: ~^(db|pool|app)$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Install the pooler's certificate
      ansible.builtin.include_role:
        name: "{{ primacy_pooler }}"
      when: inventory_hostname in primacy_pool_hosts

    - name: Install the CA certificate
      ansible.builtin.include_role:
        name: app_host
        tasks_from: service
      when: "'app' in group_names"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml

- name: Install the certificates of the exporters and Prometheus
  ansible.builtin.import_playbook: prometheus.yml
