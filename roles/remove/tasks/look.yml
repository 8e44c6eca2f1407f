---
- name: Look at this host
  ansible.builtin.script:
    cmd: look.sh {{ remove_port }}
  register: remove__looked
  changed_when: false
  check_mode: false

- name: Look at the lease
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.retire_lease
      - "{{ remove_region }}"
      - "{{ remove_store_table }}"
      - "{{ remove_cluster }}"
  delegate_to: localhost
  become: false
  run_once: true
  register: remove__store
  changed_when: false
  check_mode: false

- name: Refuse without a yes, and what would leave two writers
  ansible.builtin.include_tasks: refuse.yml
  run_once: true

# Once a lease was taken away the store names the primary; a server that was shut down since does not.
- name: Sort the hosts by what is to be done with them
  ansible.builtin.group_by:
    key: >-
      remove_{{ 'no_more' if not remove__asked else
      'primary' if inventory_hostname == remove__primary else 'standby' }}
  changed_when: false
  vars:
    remove__asked: >-
      {{ (remove__looked.stdout | from_json).agent and (remove_hosts | length == 0 or inventory_hostname in remove_hosts) }}
