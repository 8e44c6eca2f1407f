---
# For the role upgrade: every file of this role that depends on PostgreSQL's version.
- name: Stage the agent's settings
  primacy.primacy.file_set:
    root: "{{ upgrade__staged }}"
    entries:
      - path: "{{ failover_agent__config }}"
        content: "{{ lookup('primacy.primacy.template', 'agent.yml.j2') }}"
        validate: "{{ failover_agent__home }}/current/bin/failoverctl --config %s check-config"
