---
# Installs:
#   the user pgbouncer; pgbouncer.service masked
#   /etc/primacy/pgbouncer         settings, this host's certificate and key, address rules, the password for auth_query
#   the role and the schema primacy_pgbouncer in the database postgres, for auth_query
#   primacy-pgbouncer.service      listens on port 9999
#   primacy-pool-watch.service     closes connections to a server that has lost its virtual IP (role pool_watch)
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Install PgBouncer without starting it
  ansible.builtin.include_tasks: install.yml
  when: pgbouncer__packages is not subset(primacy__found_packages) or 'pgbouncer' not in primacy__found_users

# First, so that a running PgBouncer never depends on a function that does not exist yet.
- name: Prepare the logins
  ansible.builtin.import_tasks: passwords.yml

- name: Configure and start PgBouncer
  ansible.builtin.import_tasks: configure.yml

- name: Run the pending handlers
  ansible.builtin.meta: flush_handlers

- name: Set up the pool watch and verify PgBouncer
  ansible.builtin.import_tasks: watch.yml
