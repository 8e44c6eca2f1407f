---
# The last step of site.yml, so that an unavailable directory holds up nothing else. On a standby, the service does nothing.
- name: Verify that roles follow the LDAP groups
  hosts: "{{ 'db:&up' | primacy.primacy.if_due }}"
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - name: Verify the LDAP sync
      when: postgresql_ldap_sync | default({}) is truthy and not ansible_check_mode
      block:
        # Unlike start, restart does not join a run that began with the old settings.
        - name: Run the LDAP sync # noqa: command-instead-of-module
          ansible.builtin.shell: systemctl restart primacy-ldap-sync.service || { cat /run/primacy-ldap-sync/problem; exit 1; }
          register: ldap_sync_run
          changed_when: false
          failed_when: false

        - name: Check that the LDAP sync had no problems
          ansible.builtin.assert:
            that: ldap_sync_run.rc == 0
            quiet: true
            fail_msg: >-
              LdapSyncFailed: {{ ldap_sync_run.stdout or ldap_sync_run.stderr }}. Everything else is applied. HINT: correct
              postgresql_ldap_sync or the directory (docs/how-to/directory-logins.md).

- name: Stop if a host was lost
  ansible.builtin.import_playbook: stop_if_lost.yml
