---
- name: Move the routes to another NAT instance
  ansible.builtin.include_role: {name: nat_instance, tasks_from: routes_away}

- name: Resize the NAT instance
  block:
    - name: Change the instance type
      ansible.builtin.include_tasks: change_type.yml
  always:
    - name: Wait for SSH, after a refused type too
      ansible.builtin.wait_for_connection:
        timeout: 600
        sleep: 1

    - name: Move the routes back, also if the type was refused
      ansible.builtin.include_role: {name: nat_instance, tasks_from: routes_back}
