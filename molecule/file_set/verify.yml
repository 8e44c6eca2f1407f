---
- name: See what the module left on the disk, and what it refuses
  hosts: app
  become: true
  gather_facts: false
  vars:
    verify_dir: /var/tmp/file_set
  roles:
    - role: file_set
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: List what is there
      ansible.builtin.script: files/list.sh {{ verify_dir }}
      register: verify_before
      changed_when: false

    - name: Is it what was asked for, and nothing else?
      ansible.builtin.assert:
        that: verify_before.stdout_lines[:7] == verify_expected
        quiet: true
        fail_msg: "expected {{ verify_expected }}, found {{ verify_before.stdout_lines }}"
      vars:
        verify_expected:
          - deeper d root root 755
          - deeper/still d root root 755
          - kept f root root 644
          - link l root root 777 plain
          - plain f root root 644
          - script f root root 755
          - secret f nobody nogroup 640

    - name: Ask for what it must refuse, and for a second content of what it must keep
      primacy.primacy.file_set:
        entries: ["{{ item }}"]
      loop:
        - {path: "{{ verify_dir }}/script", content: "if\n", mode: "0755", validate: sh -n %s}
        - {path: "{{ verify_dir }}/deeper", content: "a file in a folder's place\n"}
        - {path: "{{ verify_dir }}/deeper", state: absent}
        - {path: "{{ verify_dir }}/plain", state: directory}
        - {path: "{{ verify_dir }}/other", content: "x\n", owner: nonesuch}
        - {path: "{{ verify_dir }}/kept", content: "second\n", keep: true}
      loop_control: {label: "{{ item.path }}"}
      register: verify_refused
      failed_when: false

    - name: Were the refusals refusals?
      ansible.builtin.assert:
        that:
          - verify_answers[:5] | select | length == 5
          - not verify_answers[5]
        quiet: true
        fail_msg: "{{ verify_answers }}"
      vars:
        verify_answers: "{{ verify_refused.results | map(attribute='msg', default='') | list }}"

    - name: List what is there now
      ansible.builtin.script: files/list.sh {{ verify_dir }}
      register: verify_after
      changed_when: false
      failed_when: verify_after.stdout != verify_before.stdout
