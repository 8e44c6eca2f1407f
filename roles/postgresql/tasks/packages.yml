---
- name: Refuse a node without a data volume
  ansible.builtin.assert:
    that: primacy_data_volume_id is match('^vol-')
    quiet: true
    fail_msg: >-
      DataVolumeMissing: the data volume of {{ inventory_hostname }} is '{{ primacy_data_volume_id }}', expected vol-…. HINT: run
      `primacy apply` again; the volume must be attached as /dev/sdf.

- name: Refuse settings that Primacy manages
  ansible.builtin.assert:
    that: postgresql_settings | default({}, true) | map('lower') | intersect(postgresql__own_settings) | length == 0
    quiet: true
    fail_msg: >-
      SettingNotYours: postgresql_settings contains {{ postgresql_settings | default({}, true) | map('lower') |
      intersect(postgresql__own_settings) | join(', ') }}, which the role or the agent manages. HINT: remove these settings, and use the
      dedicated variable where there is one (postgresql_port, postgresql_version).

- name: Refuse unlimited WAL retention by replication slots
  ansible.builtin.assert:
    that:
      - postgresql_max_slot_wal_keep_size | primacy.primacy.pg_size is match('^[1-9][0-9]*(kB|MB|GB|TB)$')
      - postgresql_wal_level in ['replica', 'logical']
    quiet: true
    fail_msg: >-
      SlotsUnbounded: postgresql_max_slot_wal_keep_size is {{ postgresql_max_slot_wal_keep_size }} and postgresql_wal_level is
      {{ postgresql_wal_level }}; expected a size such as 2GB, and replica or logical. HINT: set a limit. Every node retains this much WAL
      for an unavailable member, and without a limit the disks would fill up.

# Debian would create a cluster at installation and start it at boot. Only the agent may do either (N1).
- name: Keep Debian from creating or starting a PostgreSQL cluster
  file_set:
    entries:
      - {path: /etc/systemd/system/postgresql.service, link: /dev/null}
      - {path: /etc/systemd/system/postgresql@.service, link: /dev/null}
      - {path: /etc/postgresql-common, state: directory}
      - path: /etc/postgresql-common/createcluster.conf
        content: "# The failover agent makes the cluster, in its own place.\ncreate_main_cluster = false\n"
      - {path: /etc/needrestart/conf.d, state: directory}
      - path: /etc/needrestart/conf.d/60-primacy.conf
        content: "{{ lookup('ansible.builtin.file', 'needrestart.conf', rstrip=false) }}"

- name: Install PostgreSQL
  ansible.builtin.apt:
    name: "{{ postgresql__all_packages }}"
    install_recommends: false
    cache_valid_time: 3600
  register: postgresql__installed
  failed_when: postgresql__installed is failed and postgresql__installed.msg | default('') is not match('No package matching')
  when: postgresql__all_packages is not subset(primacy__found_packages)
  vars:
    postgresql__all_packages: >-
      {{ postgresql__packages + ['python3-psycopg'] + primacy_audit_packages + primacy_extension_packages
      + (postgresql_extension_packages or []) }}

# Check mode has not added the repository.
- name: Refuse a version or an extension that the package sources lack
  ansible.builtin.fail:
    msg: >-
      PostgresVersionMissing: {{ inventory_hostname }} cannot install PostgreSQL {{ postgresql_version }} with its extensions:
      {{ postgresql__installed.msg }}. HINT: check postgresql_version, postgresql_extensions and postgresql_extension_packages{{ '.'
      if primacy_pgdg | bool else ', or set `primacy_pgdg: true` to add the apt repository of PostgreSQL.'
      ~ ' Debian 12 has only 15, and Debian 13 only 17.' }}
  when: postgresql__installed.msg | default('') is match('No package matching') and not (ansible_check_mode and primacy_pgdg | bool)

- name: Hold the PostgreSQL packages
  ansible.builtin.command:
    argv: "{{ ['apt-mark', 'hold'] + postgresql__held }}"
  register: postgresql__hold
  # "postgresql-17 set on hold." or "postgresql-17 was already set on hold."
  changed_when: postgresql__hold.stdout is search('(?<!already) set on hold')
  when: postgresql__installed is changed or postgresql__held is not subset(primacy__found_held)

- name: Report the packages that a real run would hold
  ansible.builtin.debug:
    msg: "package {{ item }}: hold: no -> yes"
  loop: "{{ postgresql__held | difference(primacy__found_held) | sort }}"
  changed_when: true
  when: ansible_check_mode and primacy__found_paths is truthy # the role host_base has looked

- name: Install the extension aws_s3
  ansible.builtin.include_tasks: aws_s3.yml
  when: primacy_has_aws_s3

# The extension's files stay, because a database may still have it.
- name: Close all buckets to the extension aws_s3
  file_set:
    entries: [{path: /etc/primacy/aws_s3.json, state: absent}]
  when: not primacy_has_aws_s3 and (not primacy__found_paths or '/etc/primacy/aws_s3.json' in primacy__found_paths)
