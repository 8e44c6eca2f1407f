---
- name: See what a node and an intruder could do with them
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Try them with the programs that will use them
      ansible.builtin.script:
        cmd: files/try_secrets.sh {{ primacy_secrets_dir | quote }} {{ primacy_vip_writer }}
      register: verify_tried
      changed_when: false
      failed_when: verify_tried.rc != 0 or 'problem:' in verify_tried.stdout

    - name: Note the certificates
      ansible.builtin.command: sha256sum one.key two.key one.crt two.crt
      args: {chdir: "{{ primacy_secrets_dir }}/nodes"}
      register: verify_before
      changed_when: false

    - name: Give one node another address
      ansible.builtin.include_role:
        name: cluster_secrets
        tasks_from: nodes
      vars: # noqa: var-naming[no-role-prefix]
        primacy_members: [{name: one, address: 10.0.11.101}, {name: two, address: 10.0.11.202}]

    - name: Note the certificates again
      ansible.builtin.command: sha256sum one.key two.key one.crt two.crt
      args: {chdir: "{{ primacy_secrets_dir }}/nodes"}
      register: verify_after
      changed_when: false

    - name: Were its key and certificate, and nothing else, made anew?
      ansible.builtin.assert:
        that:
          - verify_before.stdout_lines[::2] == verify_after.stdout_lines[::2]
          - verify_before.stdout_lines[1] != verify_after.stdout_lines[1]
          - verify_before.stdout_lines[3] != verify_after.stdout_lines[3]
        fail_msg: "before {{ verify_before.stdout_lines }}, after {{ verify_after.stdout_lines }}"
        quiet: true
