---
# Updates the poolers after a manual ALTER ROLE; until then they accept the old password. site.yml does this for the roles that the
# inventory declares.
#   ansible-playbook playbooks/pool_passwords.yml -i inventory/NAME
- name: Update the passwords in the poolers
  hosts: ~^(db|pool)$:&up
  any_errors_fatal: true
  become: true
  gather_facts: false
  roles:
    - role: primacy # for its settings
  tasks:
    - name: Read the roles' SCRAM secrets on the primary
      ansible.builtin.command:
        argv:
          - psql
          - --host=/run/postgresql
          - --port={{ postgresql_port | default(5432) }}
          - --username=postgres
          - --dbname=postgres
          - -XAtqc
          - select 'primary' where not pg_is_in_recovery()
          - -c
          - >-
            select format('"%s" "%s"', replace(rolname, '"', '""'), rolpassword) from pg_authid
            where rolcanlogin and not rolsuper and rolpassword like 'SCRAM-SHA-256$%'
            and coalesce(rolvaliduntil > now(), true) and rolname not in ('replicator', 'rewinder', 'primacy_pool_watch') order by 1
      environment:
        PGOPTIONS: -c role=none
      register: pool_secrets
      changed_when: false
      check_mode: false
      failed_when: false # a standby may be unavailable
      no_log: true
      when: primacy_pooler != 'none' and inventory_hostname in groups['db']

    - name: Check that there is a primary
      ansible.builtin.assert:
        that: pool_primary | length > 0
        quiet: true
        fail_msg: >-
          PrimaryMissing: no node is primary, so the current passwords cannot be read. Nothing was changed. HINT: run this playbook again
          when `failoverctl status` shows a primary.
      run_once: true
      when: primacy_pooler != 'none' and not ansible_check_mode

    - name: Update the pooler's passwords
      ansible.builtin.include_role:
        name: "{{ primacy_pooler }}"
        tasks_from: passwords
      when: inventory_hostname in primacy_pool_hosts and pool_primary | length > 0
      vars:
        primacy_role_secrets: "{{ pool_primary[0][1:] | join('\n') }}"
  vars:
    pool_primary: >-
      {{ groups['db'] | map('extract', hostvars) | selectattr('pool_secrets.stdout_lines', 'defined')
      | map(attribute='pool_secrets.stdout_lines') | select | selectattr(0, 'equalto', 'primary') | list }}
