---
- name: Write one of everything
  hosts: app
  become: true
  gather_facts: false
  vars:
    converge_dir: /var/tmp/file_set
  pre_tasks:
    - name: Wait until the host answers
      ansible.builtin.wait_for_connection:
        timeout: 120
        sleep: 1
  roles:
    - role: file_set
  tasks:
    - name: Write one of everything
      primacy.primacy.file_set:
        entries:
          - {path: "{{ converge_dir }}", state: directory, mode: "0750"}
          - {path: "{{ converge_dir }}/deeper/still", state: directory}
          - {path: "{{ converge_dir }}/plain", content: "one\ntwo\n"}
          - {path: "{{ converge_dir }}/secret", content: "äöü\n", owner: nobody, group: nogroup, mode: "0640"}
          - {path: "{{ converge_dir }}/kept", content: "first\n", keep: true}
          - {path: "{{ converge_dir }}/script", content: "exit 0\n", mode: "0755", validate: sh -n %s}
          - {path: "{{ converge_dir }}/link", link: plain}
          - {path: "{{ converge_dir }}/gone", state: absent}
