---
# Installs failover-rotation.timer while a role has rotate_days, and removes it otherwise. The roles, their secrets and the poolers' rules
# must exist first: a role's first rotation is due at once.
- name: Write or remove the rotation's settings and units
  file_set:
    entries:
      - path: /etc/primacy/rotation.json
        state: "{{ rotation__state }}"
        content: "{{ rotation__settings | to_nice_json if rotation__is_on else '' }}\n"
      - path: /etc/systemd/system/failover-rotation.service
        state: "{{ rotation__state }}"
        content: "{{ lookup('ansible.builtin.file', 'failover-rotation.service') }}\n"
      - path: /etc/systemd/system/failover-rotation.timer
        state: "{{ rotation__state }}"
        content: "{{ lookup('ansible.builtin.file', 'failover-rotation.timer') }}\n"
  register: rotation__files

- name: Start rotating passwords
  ansible.builtin.include_tasks: start.yml
  when: rotation__is_on and not ansible_check_mode

- name: Stop rotating passwords
  ansible.builtin.shell: |
    rm -f /etc/systemd/system/timers.target.wants/failover-rotation.timer
    systemctl stop 'failover-rotation.*' && systemctl daemon-reload && rm -rf /var/lib/primacy-rotation
  changed_when: true
  when: not rotation__is_on and rotation__files is changed
