---
- name: Learn what the region says
  ansible.builtin.import_playbook: ../../playbooks/internal/discover.yml

- name: Make the agent, which makes the cluster
  hosts: db
  become: true
  gather_facts: false
  roles:
    - role: failover_agent
  post_tasks:
    - name: Wait until the agent has made the cluster
      ansible.builtin.command: failoverctl status --json
      register: converge_status
      changed_when: false
      until: converge_status.rc == 0 and '"running"' in converge_status.stdout
      retries: 120
      delay: 1
      when: not ansible_check_mode

    # As playbooks/prove.yml does: the agent has used up the bootstrap token, and the next run must not bring it again.
    - name: Remember the cluster on the controller
      ansible.builtin.copy:
        content: "{{ (converge_status.stdout | from_json).system_identifier }}\n"
        dest: "{{ primacy_secrets_dir }}/system-identifier"
        mode: "0600"
      delegate_to: localhost
      become: false
      when: not ansible_check_mode
