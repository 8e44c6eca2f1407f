---
- name: Put the release in place
  ansible.builtin.include_tasks: place.yml
  when: >-
    failover_agent_packages is not subset(primacy__found_packages)
    or [failover_agent__release_dir ~ '/.complete', failover_agent__node_program] is not subset(primacy__found_paths)

- name: Activate the release
  primacy.primacy.file_set:
    entries:
      - {path: "{{ failover_agent__home }}", state: directory}
      - path: "{{ failover_agent__home }}/fingerprint"
        content: "{{ lookup('ansible.builtin.file', 'fingerprint.sh') }}\n"
        mode: "0755"
      - {path: "{{ failover_agent__home }}/current", link: "{{ failover_agent__release_dir }}"}
      - {path: /usr/local/bin/failover-agent, link: "{{ failover_agent__home }}/current/bin/failover-agent"}
      - {path: /usr/local/bin/failoverctl, link: "{{ failover_agent__home }}/current/bin/failoverctl"}
      - {path: /usr/local/bin/failover-archive, link: "{{ failover_agent__home }}/current/bin/failover-archive"}
      - {path: /usr/local/bin/failover-restore, link: "{{ failover_agent__home }}/current/bin/failover-restore"}
      - {path: /usr/local/bin/failover-backup, link: "{{ failover_agent__home }}/current/bin/failover-backup"}
      - {path: /usr/local/share/bash-completion, state: directory}
      - {path: /usr/local/share/bash-completion/completions, state: directory}
      - path: /usr/local/share/bash-completion/completions/failoverctl
        content: |
          eval "$(_FAILOVERCTL_COMPLETE=bash_source failoverctl)"
      - {path: "{{ failover_agent__release_dir }}/packed.tar.gz", state: absent}
  register: failover_agent__links
