---
- name: Install PostgreSQL's certificates, which are renewed with the agent's
  ansible.builtin.include_role:
    name: postgresql
    tasks_from: certificates
  when: postgresql__certificates is not defined # the role postgresql has not run

- name: Install the agent's passwords, certificate and key
  primacy.primacy.file_set:
    entries: "{{ failover_agent__secrets + failover_agent__source_ca }}"
  no_log: true
  register: failover_agent__delivered
  vars: {plan__effect: agent}

- name: Write the agent's settings
  primacy.primacy.file_set:
    entries:
      - {path: /var/lib/failover-agent/upgrade/prepared.json, state: absent} # files staged for an upgrade are stale now
      - {path: /etc/failover-agent, state: directory, mode: "0700"}
      - path: "{{ failover_agent__config }}"
        content: "{{ lookup('primacy.primacy.template', 'agent.yml.j2') }}"
        mode: "0600"
        validate: "{{ failover_agent__release_dir }}/bin/failoverctl --config %s check-config"

- name: Generate the gate's nftables rules
  primacy.primacy.host_program:
    name: gate_rules
    arguments: {release: "{{ failover_agent__release_dir }}", config: "{{ failover_agent__config }}"}
  register: failover_agent__gate
  changed_when: false
  check_mode: false
  when: not (ansible_check_mode and failover_agent__links is changed) # which has not installed the release
