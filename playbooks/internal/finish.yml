---
# The last play of every playbook. A playbook that imports another one and then continues passes playbook_is_imported.
- name: Finish the run
  hosts: "{{ groups | primacy.primacy.controller_host(check_may_be_skipped | default(false) | bool) | primacy.primacy.if_due }}"
  any_errors_fatal: true
  gather_facts: false
  vars_files: [vars/controller.yml]
  tasks:
    # After a failure, the process that renews the lock releases it.
    - name: Release the playbook lock
      primacy.primacy.playbook_lock:
        state: released
      when: not playbook_is_imported | default(false)

    - name: Repeat the warnings about unknown settings
      ansible.builtin.debug:
        msg: "{{ check_unknown_settings }}"
      when: not playbook_is_imported | default(false) and check_unknown_settings | default([]) | length > 0
      tags: always
