---
- name: Verify that the role removes a timer that no role needs
  hosts: db
  become: true
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Install the units
      ansible.builtin.copy:
        src: "{{ playbook_dir }}/../../roles/rotation/files/"
        dest: /etc/systemd/system/
        mode: "0644"

    - name: Start the timer
      ansible.builtin.systemd_service:
        name: failover-rotation.timer
        enabled: true
        state: started
        daemon_reload: true

    - name: Apply the role again
      ansible.builtin.include_role:
        name: rotation

    - name: Check that no unit is left
      ansible.builtin.command: systemctl list-units --all --no-legend 'failover-rotation.*' # noqa: command-instead-of-module
      register: verify_units
      changed_when: false
      failed_when: verify_units.stdout != ''
