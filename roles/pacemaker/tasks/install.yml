---
- name: Write the configuration and the resource agents
  file_set:
    entries: "{{ pacemaker__files }}"
  register: pacemaker__written
  notify: Reload the Corosync configuration

- name: Install the Corosync key
  file_set:
    entries: ["{{ pacemaker__key }}"]
  no_log: true
  # Check mode generates no key, so there may be none to install.
  when: not ansible_check_mode or (pacemaker_secrets_dir ~ '/corosync-key') is file

- name: Install Pacemaker and Corosync
  ansible.builtin.apt:
    name: "{{ pacemaker__packages }}"
    install_recommends: false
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
  register: pacemaker__started
  when: not (ansible_check_mode and pacemaker__installed is changed)
