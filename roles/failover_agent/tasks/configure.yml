---
- name: Install PostgreSQL's certificates, which are renewed with the agent's
  ansible.builtin.include_role:
    name: postgresql
    tasks_from: certificates
  when: postgresql__certificates is not defined # the role postgresql has not run

- name: Install the agent's passwords, certificate and key
  file_set:
    entries: "{{ failover_agent__secrets + failover_agent__source_ca }}"
  no_log: true
  register: failover_agent__delivered
  vars: {plan__effect: agent}

- name: Write the agent's settings
  file_set:
    entries:
      - {path: /var/lib/failover-agent/upgrade/prepared.json, state: absent} # files staged for an upgrade are stale now
      - {path: /etc/failover-agent, state: directory, mode: "0700"}
      - path: "{{ failover_agent__config }}"
        content: "{{ lookup('ansible.builtin.template', 'agent.yml.j2') }}"
        mode: "0600"
        validate: "{{ failover_agent__release_dir }}/bin/failoverctl --config %s check-config"

- name: Generate the gate's nftables rules
  ansible.builtin.command:
    argv: ["{{ failover_agent__release_dir }}/bin/failoverctl", --config, "{{ failover_agent__config }}", gate-table]
  register: failover_agent__gate
  changed_when: false
  check_mode: false
  when: not (ansible_check_mode and failover_agent__links is changed) # which has not installed the release

# The rules are not loaded here: that would close an open gate until the next lease renewal. The agent maintains the live table.
- name: Write the gate's rules and the systemd units
  file_set:
    entries:
      - path: /etc/failover-agent/gate.nft
        content: "{{ '' if failover_agent__gate is skipped else failover_agent__gate.stdout }}\n"
        keep: "{{ failover_agent__gate is skipped }}"
        mode: "0600"
        validate: /usr/sbin/nft -c -f %s
      - path: /etc/systemd/system/failover-gate.service
        content: "{{ lookup('ansible.builtin.template', 'failover-gate.service.j2') }}"
      - path: /etc/systemd/system/failover-agent.service
        content: "{{ lookup('ansible.builtin.template', 'failover-agent.service.j2') }}"
  register: failover_agent__units

# Must run before the agent receives the bootstrap token.
- name: Prepare the adopted data
  ansible.builtin.command:
    argv:
      - "{{ failover_agent__release_dir }}/bin/failoverctl"
      - --config
      - "{{ failover_agent__config }}"
      - adopt
      - --json
      - "{{ failover_agent__adopts }}"
  register: failover_agent__adopted
  changed_when: failover_agent__adopted.rc == 0 and (failover_agent__adopted.stdout | from_json).changed
  when: failover_agent__adopts != '' and not ansible_check_mode

- name: Install the bootstrap token, or remove it once the cluster exists
  file_set:
    entries: ["{{ failover_agent__token }}"]
  no_log: true
  register: failover_agent__token_written
