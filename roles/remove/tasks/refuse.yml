---
- name: Check the confirmation
  ansible.builtin.assert:
    that: remove_confirm == primacy_cluster
    quiet: true
    fail_msg: >-
      NotConfirmed: remove_confirm is '{{ remove_confirm }}', but the cluster's name is '{{ primacy_cluster }}'. Nothing was changed.
      HINT: type the name, or pass -e remove_confirm={{ primacy_cluster }}.

- name: Check that remove_hosts lists running nodes of this cluster
  ansible.builtin.assert:
    that: remove__hosts | difference(ansible_play_hosts_all) | length == 0
    quiet: true
    fail_msg: >-
      NoSuchHost: remove_hosts contains {{ remove__hosts | difference(ansible_play_hosts_all) | join(', ') }}, but the running database
      nodes are {{ ansible_play_hosts_all | join(', ') }}. Nothing was changed. HINT: start the stopped node, or correct the name.

- name: Check that only the lease holder accepts writes
  ansible.builtin.assert:
    that: remove__writers | difference([remove__primary]) | length == 0 or remove__with_agent | length == 0
    quiet: true
    fail_msg: >-
      TwoWriters: writes are accepted by {{ remove__writers | join(', ') }}, but the lease names '{{ remove__primary }}'. Nothing was
      changed. HINT: a failover is in progress, or a host was removed earlier; check `primacy status --node NODE` for every node.

- name: Check that the primary is known, and is removed last or not at all
  ansible.builtin.assert:
    that:
      - remove__primary in ansible_play_hosts_all
      - remove__primary not in remove__hosts
    quiet: true
    fail_msg: >-
      PrimaryStays: the primary is '{{ remove__primary }}', and the request is to remove
      {{ remove__hosts | join(', ') | default('all', true) }} of {{ ansible_play_hosts_all | join(', ') }}. A remaining node would be
      promoted while the primary still accepts writes. Nothing was changed. HINT: switch over first (`primacy switchover`), or remove
      Primacy from the whole cluster (omit remove_hosts).
  when: remove__with_agent | length > 0 or remove__removed != ''

- name: Check that the standbys which are to keep replicating have joined
  ansible.builtin.assert:
    that: remove__joining | length == 0
    quiet: true
    fail_msg: >-
      ClusterNotWhole: {{ remove__joining | join(', ') }} does not follow the primary yet, and never would without its agent. Nothing was
      changed. HINT: run this again when `primacy status` shows it streaming, or add -e remove_standbys=stop.
  when: remove_standbys == 'stream' and remove__holder != ''
  vars:
    remove__managed: "{{ remove__seen | dict2items | selectattr('value.agent_runs') | rejectattr('key', 'eq', remove__primary) }}"
    remove__joined: "{{ remove__managed | selectattr('value.follows') | selectattr('value.server', 'eq', 'standby') }}"
    remove__joining: >-
      {{ remove__managed | reject('in', remove__joined) | map(attribute='key') | intersect(remove__hosts or ansible_play_hosts_all) }}

# By what is installed, because the inventory may have changed since site.yml. Once the removal is recorded, site.yml can change nothing.
- name: Look for what depends on the agents
  when: remove_hosts | length == 0 and remove__with_agent | length > 0 and (primacy_secrets_dir ~ '/removed') is not file
  block:
    - name: Check that the writer has no load balancer
      ansible.builtin.assert:
        that: (primacy_secrets_dir ~ '/writer-balancer') is not file
        quiet: true
        fail_msg: >-
          BalancerRemains: without agents the writer's load balancer would send sessions to the standbys too, and `primacy apply` could no
          longer delete it. Nothing was changed. HINT: move its clients to another endpoint, set primacy_writer_balancer: false, and run
          `primacy apply` first.

    # Otherwise the backups would end, or an archive command that cannot work would fill the volume with WAL.
    - name: Check that the backups which are to be kept are those of the inventory
      ansible.builtin.assert:
        that: remove__seen[remove__primary].backups == primacy_backup | bool
        quiet: true
        fail_msg: >-
          BackupsDiffer: primacy_backup is {{ primacy_backup | bool | lower }}, but not on {{ remove__primary }}. Nothing was changed. HINT:
          set primacy_backup: {{ remove__seen[remove__primary].backups | lower }}, or end all archiving with -e remove_backup=stop.
      when: remove__archives

    - name: Warn that the roles with IAM logins lose them
      ansible.builtin.debug:
        msg: >-
          IamLoginsRemain: without their verifier, the roles of postgresql_iam_logins can log in with neither a token nor a password. HINT:
          give each a password, and replace its line in pg_hba.conf on every node.
      when: remove__seen.values() | selectattr('iam') | list | length > 0

    - name: Warn that the readers' load balancer loses its health checks
      ansible.builtin.debug:
        msg: >-
          BalancerRemains: without agents the readers' load balancer sends sessions to every node, and is still billed. HINT: move its
          clients to another endpoint, and delete it in EC2's console.
      when: (primacy_secrets_dir ~ '/reader-balancer') is file

- name: Record the removal on the controller
  ansible.builtin.copy:
    content: "The playbook remove.yml took Primacy away; {{ remove__primary }} was the primary.\n"
    dest: "{{ primacy_secrets_dir }}/removed"
    mode: "0600"
  delegate_to: localhost
  become: false
  when: remove_hosts | length == 0 and remove__with_agent | length > 0

- name: Store the record
  ansible.builtin.include_role:
    name: cluster_secrets
    tasks_from: store
  when: primacy_has_secrets_manager
