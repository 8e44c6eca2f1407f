---
# How the controller reaches the hosts and the hosts reach the API: all that differs from a real account.
ansible_user: admin
ansible_ssh_private_key_file: "{{ primacy_secrets_dir }}/ssh/id_ed25519"
# The stand-in for an EC2 Instance Connect Endpoint. Hosts come and go, so their keys are not remembered.
ansible_ssh_common_args: >-
  -o ProxyCommand="{{ ansible_playbook_python | dirname }}/ec2-lab tunnel %h %p"
  -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -o LogLevel=ERROR
ansible_host_key_checking: false
ansible_ssh_timeout: 5
ansible_ssh_retries: 2 # a connection that breaks once ends no run
# Faster, and what a task brings, secrets among it, is in no file of the host meanwhile.
ansible_pipelining: true
ansible_python_interpreter: /usr/bin/python3
# One connection per machine, not per address: another VPC may have the same addresses. Copies of a frozen region even share
# instance ids; the access key differs with each start of a lab.
ansible_control_path: >-
  %(directory)s/{{ primacy_instance.id }}-{{ (lookup('ansible.builtin.env', 'AWS_ACCESS_KEY_ID') | hash('sha1'))[:8] }}
# In the inventory's folder. Ansible takes what is hidden for no part of the inventory; one that has `secrets` keeps it.
primacy_secrets_dir: >-
  {{ lookup('ansible.builtin.env', 'PRIMACY_SECRETS_DIR')
  or inventory_dir ~ ('/secrets' if (inventory_dir ~ '/secrets') is directory else '/.secrets') }}

# Endpoints as the hosts see them; empty strings mean AWS's own.
primacy_endpoint_urls:
  ec2: http://203.0.113.10
  dynamodb: http://203.0.113.20
  s3: https://203.0.113.30
primacy_s3_ca_file: /etc/ssl/certs/ec2-lab-s3.pem

# The hosts' wheelhouse; empty where they may use the package index they are configured for.
failover_agent_pip_args: --no-index --find-links /srv/mirror/wheels
