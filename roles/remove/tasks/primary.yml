---
- name: Wait until the readers are led to the primary, too, as nobody moves a route afterwards
  ansible.builtin.command: failoverctl status --json
  register: remove__led
  changed_when: false
  retries: 30
  delay: 1
  until: >-
    remove__led.rc == 0 and (remove__led.stdout | from_json).endpoints | selectattr('leads_to', 'defined')
    | selectattr('leads_to', 'equalto', 'reader') | rejectattr('target', 'equalto', inventory_hostname) | length == 0
  when:
    - remove_vip == 'keep'
    - (remove__looked.stdout | from_json).agent_runs

# Every other agent is stopped. A crash after the first step: the gate shuts by itself when the lease ends, no writer. After
# the second: nobody can claim any more. Only then does the gate go, and only then may a start be a primary's.
- name: Stop the primary's agent for good, while its gate is open for what is left of the lease
  ansible.builtin.systemd_service:
    name: failover-agent.service
    state: stopped
    enabled: false
  when: (remove__looked.stdout | from_json).agent

- name: Take the lease out of the store
  ansible.builtin.command:
    chdir: "{{ role_path }}/../../src"
    argv:
      - "{{ ansible_playbook_python }}"
      - -mprimacy.controller.retire_lease
      - "{{ remove_region }}"
      - "{{ remove_store_table }}"
      - "{{ remove_cluster }}"
      - "{{ inventory_hostname }}"
  delegate_to: localhost
  become: false
  register: remove__retired
  changed_when: (remove__retired.stdout | from_json).changed

- name: Leave a plain server
  ansible.builtin.include_tasks: plain.yml
  vars:
    remove__role: primary

- name: Does it accept writes?
  ansible.builtin.script:
    cmd: look.sh {{ remove_port }}
  register: remove__after
  changed_when: false
  retries: 60
  delay: 1
  until: (remove__after.stdout | from_json).server == 'primary'
