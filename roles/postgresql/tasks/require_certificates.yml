---
# pg_hba.conf admits a member by one method only, so it changes once every standby offers its certificate.
- name: Report that passwords stay in use
  ansible.builtin.debug:
    msg: >-
      Replication keeps using passwords, because a node that is stopped or outside --limit would not be able to log in afterwards. HINT:
      start every node, and run `primacy apply` for all of them.
  when: groups['db'] is not subset(ansible_play_hosts)

- name: Require certificates
  when: groups['db'] is subset(ansible_play_hosts)
  block:
    - name: Wait for clones and rewinds, which use passwords
      ansible.builtin.include_role:
        name: failover_agent
        tasks_from: await_copies
      vars:
        failover_agent__awaited: "{{ groups['db'] }}"

    # The reload is for an agent that died between writing primary_conninfo and its own reload. A delayed standby reconnects only
    # when replay next asks for WAL, so its setting has to do.
    - name: Wait until each standby streams with its certificate
      ansible.builtin.command:
        argv:
          - psql
          - -XAtq
          - --host=/run/postgresql
          - --port={{ postgresql_port }}
          - --username=postgres
          - >-
            --command=SELECT pg_reload_conf() AND (NOT pg_is_in_recovery()
            OR EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND conninfo LIKE '%sslcert=%')
            OR current_setting('recovery_min_apply_delay') <> '0' AND current_setting('primary_conninfo') LIKE '%sslcert=%')
      environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
      register: postgresql__offers
      changed_when: false
      until: postgresql__offers.stdout == 't'
      retries: 120
      delay: 1

    - name: Record that every node offers its certificate
      ansible.builtin.copy:
        content: "pg_hba.conf may require certificates for replication. site.yml maintains this file.\n"
        dest: "{{ primacy_certificates_marker }}"
        mode: "0600"
      delegate_to: localhost
      become: false
      run_once: true # noqa: run-once[task]

    - name: Store the record
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: store
      when: primacy_secrets == 'secrets-manager'

    - name: Write pg_hba.conf and pg_ident.conf
      ansible.builtin.include_tasks: settings.yml

    - name: Reload PostgreSQL
      ansible.builtin.meta: flush_handlers

    - name: Verify that each node logs in to the next without a password
      ansible.builtin.command:
        argv:
          - psql
          - -XAtw
          - >-
            host={{ postgresql__addresses[(postgresql__addresses.index(primacy_private_ip) + 1) % postgresql__addresses | length] }}
            port={{ failover_agent_replication_port }} user=replicator replication=yes connect_timeout=5
            sslmode=verify-ca sslrootcert=/etc/primacy/tls/ca.crt
            sslcert=/etc/primacy/tls/replication.crt sslkey=/etc/primacy/tls/replication.key
          - --command=IDENTIFY_SYSTEM
      register: postgresql__logged_in
      changed_when: false
      until: postgresql__logged_in.rc == 0
      retries: 10
      delay: 1
      when: postgresql__addresses | length > 1
      vars:
        postgresql__addresses: "{{ primacy_members | map(attribute='address') | list }}"
