---
# The controller: the host that runs the playbooks, calls the AWS API and generates the secrets.
all:
  hosts:
    localhost:
      ansible_connection: local
      ansible_become: false
      ansible_python_interpreter: "{{ ansible_playbook_python }}"
