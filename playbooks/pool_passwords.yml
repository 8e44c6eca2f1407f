---
# Copies the roles' current passwords to PgBouncer on Debian 12. Other poolers ask PostgreSQL at each login; for a newer PgBouncer,
# this repairs the role and the function that it asks with. site.yml runs it too.
#   ansible-playbook primacy.primacy.pool_passwords -i inventory/NAME
- name: Check the values
  ansible.builtin.import_playbook: internal/check_values.yml
  when: not playbook_is_imported | default(false)
  vars: {check__names: pgbouncer_, check_takes_lock: true}

- name: Find out whether this is a standby cluster
  ansible.builtin.import_playbook: internal/partner_status.yml

- name: Update the passwords in the poolers
  hosts: "{{ '~^(db|pool)$:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Update PgBouncer's logins
      ansible.builtin.include_role:
        name: pgbouncer
        tasks_from: passwords
      when: primacy_pooler == 'pgbouncer' and inventory_hostname in primacy_pool_hosts
      vars:
        pgbouncer__needs_primary: "{{ not ansible_check_mode }}"

- name: Stop if a host was lost
  ansible.builtin.import_playbook: internal/stop_if_lost.yml

- name: Finish the run
  ansible.builtin.import_playbook: internal/finish.yml
