---
# What every pooler owes its clients. Method: a role and a database of our own, and
# psql on the pooler's host.
- name: Make a role and a database
  hosts: db
  become: true
  gather_facts: false
  tasks:
    - name: Make them
      ansible.builtin.command: &superuser
        argv: [runuser, -u, postgres, --, psql, -h, /run/postgresql, -Xqc, "{{ pooled_order }}"]
      changed_when: true
      loop:
        - drop database if exists pooled with (force)
        - drop role if exists pooled
        - create role pooled login password 'first'
        - create database pooled
      loop_control: {loop_var: pooled_order}

- name: Come in, and change the password
  hosts: db
  become: true
  gather_facts: false
  vars: &client
    pooled_client: >-
      psql "host={{ primacy_private_ip }} port=9999 user=pooled dbname=pooled sslmode=verify-full
      sslrootcert=/etc/primacy/{{ primacy_pooler | default('pgpool') }}/ca.crt connect_timeout=5" -XAtc "select current_user"
  tasks:
    - name: Come in by TLS, sure of who it is
      ansible.builtin.command: "{{ pooled_client }}"
      environment: {PGPASSWORD: first}
      register: pooled_first
      changed_when: false
      failed_when: pooled_first.stdout != 'pooled'
      until: pooled_first is succeeded
      retries: 10
      delay: 1

    - name: Change the password
      ansible.builtin.command: *superuser
      changed_when: true
      vars: {pooled_order: alter role pooled password 'second'}

- name: Come in by the new password alone
  hosts: db
  become: true
  gather_facts: false
  vars: *client
  tasks:
    - name: Come by the old password
      ansible.builtin.command: "{{ pooled_client }}"
      environment: {PGPASSWORD: first}
      register: pooled_old
      changed_when: false
      failed_when: "'authentication failed' not in pooled_old.stderr"

    - name: Kill the pooler
      ansible.builtin.command: # noqa: command-instead-of-module
        cmd: systemctl kill --kill-whom=main --signal=KILL primacy-{{ primacy_pooler | default('pgpool') }}.service
      changed_when: true

    - name: Come by the new password, as soon as it is back
      ansible.builtin.command: "{{ pooled_client }}"
      environment: {PGPASSWORD: second}
      register: pooled_new
      changed_when: false
      failed_when: pooled_new.stdout != 'pooled'
      until: pooled_new is succeeded
      retries: 10
      delay: 1
