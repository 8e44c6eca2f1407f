---
# Installs:
#   psql, pgbench, python3-psycopg
#   /etc/primacy/ca.crt, /etc/primacy/app.pgpass
#   /etc/postgresql-common/pg_service.conf        a service per endpoint: service=writer
#   /etc/sysctl.d/70-primacy-client.conf          the TCP retransmission limit
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Install the client programs
  ansible.builtin.import_tasks: packages.yml

- name: Configure the connection services
  ansible.builtin.import_tasks: service.yml

# The playbook tests an actual connection later, once the cluster is up.
- name: Verify that the client programs and services are installed
  primacy.primacy.host_program:
    name: verify_clients
    arguments: {host: "{{ inventory_hostname }}", services: "{{ app_host_endpoints | map(attribute='name') | map('string') }}"}
  changed_when: false
