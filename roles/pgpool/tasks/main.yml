---
# Installs:
#   the user pgpool; pgpool2.service masked
#   /etc/primacy/pgpool            settings, this host's certificate and key; no password
#   primacy-pgpool.service         listens on port 9999
#   primacy-pool-watch.service     closes connections to a server that has lost its virtual IP (role pool_watch)
#
# If Debian does not provide pgpool-II 4.6, the role only reports that, except in pgpool_rds.yml.
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Look up the available pgpool-II version
  ansible.builtin.command:
    argv: [sh, -c, "apt-cache policy pgpool2 | sed -n 's/^ *Candidate: //p'"]
  environment: {LC_ALL: C}
  register: pgpool__candidate
  changed_when: false
  check_mode: false

- name: Check that pgpool-II is available
  ansible.builtin.fail:
    msg: >-
      PoolerMissing: the package sources of {{ inventory_hostname }} offer pgpool-II
      {{ pgpool__candidate.stdout.split('-')[0] or '(none)' }}, expected 4.6 or later. Nothing was installed. HINT: use Debian 13.
  when: not pgpool__is_there and pgpool__required | default(false)

- name: Report that this host gets no pooler
  ansible.builtin.debug:
    msg: >-
      PoolerMissing: {{ inventory_hostname }} runs without a pooler: its package sources offer pgpool-II
      {{ pgpool__candidate.stdout.split('-')[0] or '(none)' }}, expected 4.6 or later. HINT: use Debian 13, or set primacy_pooler to
      pgbouncer or none.
  when: not pgpool__is_there

- name: Set up pgpool
  when: pgpool__is_there
  block:
    - name: Require a choice of the roles whose reads are split
      ansible.builtin.import_tasks: splitting.yml

    - name: Require a choice of the pools' size
      ansible.builtin.import_tasks: shrinking.yml

    - name: Install pgpool without starting it
      ansible.builtin.import_tasks: install.yml

    - name: Configure and start pgpool
      ansible.builtin.import_tasks: configure.yml

    - name: Run the pending handlers
      ansible.builtin.meta: flush_handlers

    - name: Set up the pool watch and verify pgpool
      ansible.builtin.import_tasks: watch.yml
      vars: {pgpool__watch_tasks: main}
