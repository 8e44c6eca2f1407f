---
- name: Install the agent's dependencies
  ansible.builtin.apt:
    name: "{{ failover_agent_packages }}"
    install_recommends: false
  when: failover_agent_packages is not subset(primacy__found_packages)

# `.complete` is written last, so an interrupted installation starts over.
- name: Check whether the release is installed
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'inspect.sh') }}", inspect.sh, "{{ failover_agent__release_dir }}"]
  register: failover_agent__there
  changed_when: false
  check_mode: false
  when: (failover_agent__release_dir ~ '/.complete') not in primacy__found_paths

- name: Install the release next to the current one
  ansible.builtin.include_tasks: release.yml
  when: failover_agent__there is not skipped and failover_agent__there.stdout_lines[0] == 'missing' and not ansible_check_mode

- name: Activate the release
  file_set:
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
