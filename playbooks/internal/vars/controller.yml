---
# For the plays that check and prepare a run. They run on the controller, also when --limit excludes localhost and another host lends them
# its name (plugins/filter/partial_runs.py). So they must change nothing in AWS but the lock and the secrets, and delegate to no host.
ansible_connection: local
ansible_become: false
ansible_python_interpreter: "{{ hostvars['localhost'].ansible_python_interpreter | default(ansible_playbook_python) }}"
