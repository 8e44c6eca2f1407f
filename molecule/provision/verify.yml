---
- name: See machines that answer, with the rights they have and those they lack
  hosts: nat:db:app
  become: true
  gather_facts: false
  tasks:
    - name: Look at the check run
      ansible.builtin.include_tasks: ../shared/tasks/checked.yml

    - name: Wait until the host answers
      ansible.builtin.wait_for_connection:
        timeout: 120
        sleep: 1

    - name: Ask the instance metadata with and without a token
      ansible.builtin.script:
        cmd: files/ask_metadata.py
        executable: /usr/bin/python3
      register: verify_metadata
      changed_when: false

    - name: Is it this instance, does it want a token, and has only a node a role?
      ansible.builtin.assert:
        that:
          - verify_imds.without_token == 401
          - verify_imds.instance_id == primacy_instance.id
          - verify_imds.role == ('primacy-db' if inventory_hostname in groups['db'] else '')
        quiet: true
        fail_msg: "{{ verify_metadata.stdout }}"
      vars:
        verify_imds: "{{ verify_metadata.stdout | from_json }}"

- name: See the data volume on the node
  hosts: db
  become: true
  gather_facts: false
  tasks:
    - name: Is it there under its id, in the size asked for, and empty?
      ansible.builtin.shell: |
        device=/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_{{ primacy_data_volume_id | replace('-', '') }}
        blockdev --getsize64 $device && ! blkid $device
      register: verify_volume
      changed_when: false
      failed_when: verify_volume.stdout_lines != [(primacy_data_volume_gib * 1024**3) | string]

    - name: Take the role's credentials, as the agent does
      ansible.builtin.script:
        cmd: files/ask_metadata.py credentials
        executable: /usr/bin/python3
      register: verify_credentials
      changed_when: false
      no_log: true

- name: See what the node's role may do
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Try its credentials on the API
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - "{{ playbook_dir }}/files/try_rights.py"
          - "{{ primacy_region }}"
          - "{{ primacy_store_table | default('primacy') }}"
          - "{{ primacy_cluster }}"
          - "{{ hostvars['db1'].primacy_instance.id }}"
        stdin: "{{ hostvars['db1'].verify_credentials.stdout }}"
      register: verify_rights
      changed_when: false
      failed_when: verify_rights.rc != 0 or 'problem:' in verify_rights.stdout
