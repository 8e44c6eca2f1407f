---
- name: Say whose reads are split
  ansible.builtin.import_tasks: report_readers.yml

- name: Install the CA certificate, the host certificate and its key
  primacy.primacy.file_set:
    entries: "{{ [pgpool__directory] + pgpool__certificates }}"
  no_log: true
  # Check mode issues no certificates, so there may be none to install.
  when: not ansible_check_mode or (primacy_secrets_dir ~ '/poolers/' ~ inventory_hostname ~ '.crt') is file
  register: pgpool__delivered
  notify: Reload or restart pgpool
  vars: {plan__effect: pooler}

- name: Write the pgpool configuration, pool_hba.conf and the unit, and start it
  primacy.primacy.file_set:
    entries: "{{ [pgpool__mask] + pgpool__files }}"
    units: [{name: primacy-pgpool.service}]
  register: pgpool__written
  notify: Reload or restart pgpool
