---
# Installs:
#   /usr/local/lib/primacy/pool_watch.*, /usr/local/bin/failover-pool-watch
#   primacy-pool-watch.service
#   /etc/primacy/pool-watch.password     only if PgBouncer's clients are to wait during a switchover
- name: Check the variables
  ansible.builtin.import_tasks: ../../primacy/tasks/check_variables.yml

- name: Write the pool watch's password
  primacy.primacy.file_set:
    entries: "{{ pool_watch__passwords }}"
  no_log: true
  register: pool_watch__login
  when: pool_watch__pauses or not primacy__found_paths or pool_watch__password in primacy__found_paths

# Restarting the watch does not affect sessions.
- name: Write the pool watch and its unit, and start it
  primacy.primacy.file_set:
    entries: "{{ pool_watch__files + pool_watch__units }}"
    units: [{name: primacy-pool-watch.service, restart: true}]
    changed_before: "{{ pool_watch__login is changed }}"

- name: Verify that the pooler is listening and the pool watch is running
  primacy.primacy.host_program:
    name: verify_pooler
    arguments: {host: "{{ inventory_hostname }}", pooler: "{{ pool_watch__pooler }}", port: "{{ primacy_pool_port | int }}"}
  changed_when: false
