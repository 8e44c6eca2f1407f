---
- name: Inspect the agent and PostgreSQL
  ansible.builtin.script:
    cmd: look.sh {{ remove_port }}
  environment: {PGOPTIONS: "{{ {} | primacy.primacy.session_options }}"}
  register: remove__looked
  changed_when: false
  check_mode: false

- name: Read the lease
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.retire_lease
      - "{{ remove_region }}"
      - "{{ remove_store_table }}"
      - "{{ remove__partition }}"
  delegate_to: localhost
  become: false
  run_once: true
  register: remove__store
  changed_when: false
  check_mode: false

- name: Check the confirmation, and refuse a removal that would leave two writers
  ansible.builtin.include_tasks: refuse.yml
  run_once: true

# After the lease is retired, the lease table still names the primary, even if its server has been shut down since.
- name: Group the hosts by removal step
  ansible.builtin.group_by:
    key: >-
      remove_{{ 'no_more' if not remove__asked else
      'primary' if inventory_hostname == remove__primary else 'standby' }}
  changed_when: false
  vars:
    remove__asked: >-
      {{ (remove__looked.stdout | from_json).agent and (remove_hosts | length == 0 or inventory_hostname in remove_hosts) }}
