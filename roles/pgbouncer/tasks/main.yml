---
# Installs:
#   the user pgbouncer; pgbouncer.service masked
#   /etc/primacy/pgbouncer         settings, this host's certificate and key, address rules, the password for auth_query
#   the role and the schema primacy_pgbouncer in the database postgres, for auth_query
#   primacy-pgbouncer.service      listens on port 9999
#   primacy-pool-watch.service     closes connections to a server that has lost its virtual IP (role pool_watch)
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Mask the distribution's unit
  file_set:
    entries:
      - {path: /etc/systemd/system/pgbouncer.service, link: /dev/null}

- name: Install PgBouncer, nftables, and psycopg for the pool watch
  ansible.builtin.apt:
    name: "{{ pgbouncer__packages }}"
    install_recommends: false
  when: pgbouncer__packages is not subset(primacy__found_packages)
  vars:
    pgbouncer__packages: [pgbouncer, nftables, python3-psycopg]

- name: Create the pgbouncer user
  ansible.builtin.user:
    name: pgbouncer
    system: true
    home: /nonexistent
    create_home: false
    shell: /usr/sbin/nologin
  when: "'pgbouncer' not in primacy__found_users"

# First, so that a running PgBouncer never depends on a function that does not exist yet.
- name: Prepare the logins
  ansible.builtin.import_tasks: passwords.yml

- name: Configure and start PgBouncer
  ansible.builtin.import_tasks: configure.yml

- name: Run the pending handlers
  ansible.builtin.meta: flush_handlers

- name: Set up the pool watch and verify PgBouncer
  ansible.builtin.import_tasks: watch.yml
