---
- name: Write the unit settings and the resource agents
  primacy.primacy.file_set:
    entries: "{{ pacemaker__files }}"
  register: pacemaker__written

- name: Write the Corosync configuration, or unload the replaced nodes
  primacy.primacy.host_program:
    name: reload_corosync
    arguments:
      step: "{{ 'check' if ansible_check_mode else 'prepare' }}"
      text: "{{ pacemaker__corosync }}"
      taking_part: "{{ ansible_play_hosts }}"
  register: pacemaker__prepared
  check_mode: false

- name: Install the Corosync key
  primacy.primacy.file_set:
    entries: ["{{ pacemaker__key }}"]
  no_log: true
  register: pacemaker__delivered
  # Check mode generates no key, so there may be none to install.
  when: not ansible_check_mode or (primacy_secrets_dir ~ '/corosync-key') is file

- name: Install Pacemaker and Corosync
  ansible.builtin.apt:
    name: "{{ pacemaker__packages }}"
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
  register: pacemaker__installed

- name: Hold the packages, because an upgrade would restart them
  ansible.builtin.dpkg_selections:
    name: "{{ item }}"
    selection: hold
  loop: [corosync, pacemaker]
  when: not (ansible_check_mode and pacemaker__installed is changed)

- name: Enable and start Corosync and Pacemaker
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    enabled: true
    state: started
    daemon_reload: "{{ pacemaker__written is changed }}"
  loop: [corosync.service, pacemaker.service]
  when: not (ansible_check_mode and pacemaker__installed is changed)

# Two tasks, because every node must have its file before one of them reloads all.
- name: Reload Corosync
  when: pacemaker__prepared.result.must_reload and not ansible_check_mode
  block:
    - name: Write the new node list
      primacy.primacy.host_program:
        name: reload_corosync
        arguments: {step: write, text: "{{ pacemaker__corosync }}"}

    - name: Reload Corosync, and wait for the new nodes
      primacy.primacy.host_program:
        name: reload_corosync
        arguments: {step: reload, text: "{{ pacemaker__corosync }}", taking_part: "{{ ansible_play_hosts }}"}

- name: Limit the log file of a Pacemaker that started with one
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', 'limit_log.sh') }}"]
    expand_argument_vars: false
  register: pacemaker__limited
  changed_when: pacemaker__limited.stdout != ''
