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

- name: Refuse a restart of pgpool that the inventory does not ask for
  ansible.builtin.include_tasks: unasked.yml
  when: pgpool__may_stop_splitting or pgpool__may_shrink

- name: Install pgpool, if it is available
  ansible.builtin.include_tasks: install.yml
  when: not pgpool__is_installed

- name: Set up pgpool
  when: pgpool__is_there
  block:
    - name: Configure and start pgpool
      ansible.builtin.import_tasks: configure.yml

    - name: Run the pending handlers
      ansible.builtin.meta: flush_handlers

    - name: Set up the pool watch and verify pgpool
      ansible.builtin.import_tasks: watch.yml
      vars: {pgpool__watch_tasks: main}
