---
# Installs the release, but does not activate it.
- name: Install the agent's dependencies
  ansible.builtin.apt:
    name: "{{ failover_agent_packages }}"
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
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

- name: Have the units of 0.4.0 start primacy-node
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - "{{ lookup('ansible.builtin.file', 'rename_programs.sh') }}"
      - rename_programs.sh
      - "{{ failover_agent__release_dir }}"
      - /etc/systemd/system
    expand_argument_vars: false
  register: failover_agent__renamed
  changed_when: failover_agent__renamed.stdout != ''
  when: not ansible_check_mode
