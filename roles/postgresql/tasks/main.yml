---
# Installs:
#   packages, held; postgresql.service and postgresql@.service masked; no default Debian cluster
#   $libdir/plugins/primacy_commit.so    built here, without installing a compiler; the unit preloads it
#   /srv/postgresql                      the data volume, mounted; the agent creates the data directory in it
#   /etc/primacy/tls                     the CA certificate, PostgreSQL's certificate and key (server.*)
#   ~postgres/ldaprc                     libldap's options for LDAP logins
#   /etc/primacy/postgresql              postgresql.conf, pg_hba.conf, pg_ident.conf; agent.conf is the agent's
#   failover-sizing.timer                with primacy_sizing: writes sizing.conf there, also at boot
#   failover-memory.service              limits PostgreSQL's memory, also at boot; not in a container
#   primacy-postgresql.service           not enabled, starts only with the agent's permission
#
# Never starts, stops or restarts PostgreSQL, and never formats a volume that contains data.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Install PostgreSQL without starting it
  ansible.builtin.import_tasks: packages.yml

- name: Install the library primacy_commit
  ansible.builtin.import_tasks: library.yml

- name: Install the locales of the declared databases
  ansible.builtin.include_tasks: locales.yml
  when: postgresql__locales | length > 0

- name: Install or remove the files for Kerberos and LDAP
  ansible.builtin.import_tasks: directory.yml

- name: Install the certificates and units
  ansible.builtin.import_tasks: configure.yml

- name: Configure the server
  ansible.builtin.import_tasks: settings.yml

- name: Limit the server's memory
  ansible.builtin.import_tasks: memory.yml

- name: Mount the data volume
  ansible.builtin.import_tasks: volume.yml

- name: Run the pending handlers
  ansible.builtin.meta: flush_handlers

- name: Verify the PostgreSQL installation
  ansible.builtin.import_tasks: verify.yml
  when: not ansible_check_mode

- name: Load primacy_commit in the new sessions of a server that was started without it
  primacy.primacy.host_program:
    name: load_library
    arguments: {version: "{{ postgresql_version }}"}
  when: "'restart: primacy_commit' in postgresql__live.stdout | default('')"
