---
# Installs:
#   /usr/local/lib/primacy/pool_watch.*, /usr/local/bin/failover-pool-watch
#   primacy-pool-watch.service
#   /etc/primacy/pool-watch.password     only if PgBouncer's clients are to wait during a switchover
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Write the pool watch's password
  file_set:
    entries: "{{ pool_watch__passwords }}"
  no_log: true
  register: pool_watch__login

# Restarting the watch does not affect sessions.
- name: Write the pool watch and its unit, and start it
  file_set:
    entries: "{{ pool_watch__files + pool_watch__units }}"
    units: [{name: primacy-pool-watch.service, restart: true}]
    changed_before: "{{ pool_watch__login is changed }}"

- name: Verify the pooler and the pool watch
  ansible.builtin.import_tasks: verify.yml
  when: not ansible_check_mode
