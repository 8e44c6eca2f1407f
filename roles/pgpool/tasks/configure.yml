---
- name: Say whose reads are split
  ansible.builtin.import_tasks: report_readers.yml

- name: Write the pgpool configuration, pool_hba.conf and the unit
  file_set:
    entries: "{{ pgpool__files }}"
  register: pgpool__written
  notify: Reload or restart pgpool

- name: Install the CA certificate, the host certificate and its key
  file_set:
    entries: "{{ pgpool__certificates }}"
  no_log: true
  # Check mode issues no certificates, so there may be none to install.
  when: not ansible_check_mode or (primacy_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.crt') is file
  register: pgpool__delivered
  notify: Reload or restart pgpool
  vars: {plan__effect: pooler}

- name: Enable and start pgpool
  ansible.builtin.systemd_service:
    name: primacy-pgpool.service
    enabled: true
    state: started
    daemon_reload: "{{ pgpool__written is changed }}"
  register: pgpool__started
  when: not (ansible_check_mode and pgpool__written is changed)
