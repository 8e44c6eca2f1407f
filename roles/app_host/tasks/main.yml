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

- name: Verify the client programs
  ansible.builtin.import_tasks: verify.yml
  when: not ansible_check_mode
