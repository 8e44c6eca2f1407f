---
- name: Start a lab
  hosts: localhost
  gather_facts: false
  vars:
    create_ec2_lab: "{{ ansible_playbook_python | dirname }}/ec2-lab"
  tasks:
    # Of a run that was killed: what Molecule remembers says nothing about it.
    - name: Remove what an earlier run left behind
      ansible.builtin.command: "{{ create_ec2_lab }} down"
      changed_when: true

    - name: Forget what it had made
      ansible.builtin.file:
        path: "{{ lookup('ansible.builtin.env', 'AWS_CONFIG_FILE') | dirname }}"
        state: absent

    - name: Start the lab
      ansible.builtin.command: "{{ create_ec2_lab }} up"
      changed_when: true

    - name: Ask for its address and keys
      ansible.builtin.command: "{{ create_ec2_lab }} env"
      register: create_env
      changed_when: false
      no_log: true

    - name: Make a folder for them
      ansible.builtin.file:
        path: "{{ lookup('ansible.builtin.env', 'AWS_CONFIG_FILE') | dirname }}"
        state: directory
        mode: "0700"

    - name: Write them where AWS clients look
      ansible.builtin.copy:
        content: |
          [default]
          region = {{ create_exports.AWS_REGION }}
          endpoint_url = {{ create_exports.AWS_ENDPOINT_URL }}
          aws_access_key_id = {{ create_exports.AWS_ACCESS_KEY_ID }}
          aws_secret_access_key = {{ create_exports.AWS_SECRET_ACCESS_KEY }}
        dest: "{{ lookup('ansible.builtin.env', 'AWS_CONFIG_FILE') }}"
        mode: "0600"
      no_log: true
      vars:
        create_exports: "{{ dict(create_env.stdout | regex_findall('export (\\w+)=(\\S+)')) }}"
