---
# Without its agent the standby is never promoted, but it keeps streaming.
- name: Stop and disable the standby's agent
  ansible.builtin.systemd_service:
    name: failover-agent.service
    state: stopped
    enabled: false
  when: (remove__inspection.stdout | from_json).agent

- name: Convert the node to a plain PostgreSQL server
  ansible.builtin.include_tasks: plain.yml
  vars:
    remove__role: standby
  when: (remove__inspection.stdout | from_json).agent

- name: Delete the instance's cluster tags to end its membership
  amazon.aws.ec2_tag:
    region: "{{ primacy_region }}"
    resource: "{{ primacy_instance.id }}"
    state: absent
    tags: {'primacy:cluster': "{{ primacy_cluster }}", 'primacy:role': db}
  delegate_to: localhost
  become: false
  when: remove_hosts | length > 0

- name: Report the next step
  ansible.builtin.debug:
    msg: >-
      Once the inventory is applied with a lower {{ 'primacy_replicas.max' if inventory_hostname in primacy_replica_hosts else
      'primacy_node_count' }}, the cluster refuses new replication connections from {{ inventory_hostname }}, so do not rely on it for
      current data. `primacy remove` applies it next; after the playbook alone, run `primacy apply`.
  when: remove_hosts | length > 0
