---
# Installs Debian's node_exporter and, on a database node, postgres_exporter:
#   /etc/primacy-exporters                              certificate, key and TLS settings
#   prometheus-*-exporter.service.d/60-primacy.conf     the host's private address only, with mTLS
#   primacy_exporter                                    a system user and, with pg_monitor, a database role
- name: Learn the Debian release
  ansible.builtin.setup:
    gather_subset: [min]
  when: ansible_facts.distribution_major_version is not defined

- name: Create the exporters' user
  ansible.builtin.user:
    name: primacy_exporter
    system: true
    home: /nonexistent
    create_home: false
    shell: /usr/sbin/nologin
  when: "'primacy_exporter' not in primacy__found_users"

# Before the packages, which start their units at once.
- name: Override the packaged units
  primacy.primacy.file_set:
    entries: "{{ exporters__overrides }}"

- name: Install the exporters
  ansible.builtin.apt:
    name: "{{ exporters__packages }}"
    install_recommends: false
    cache_valid_time: "{{ primacy__apt_lists_s }}"
  when: exporters__packages is not subset(primacy__found_packages)

- name: Install the exporters' certificate and key
  primacy.primacy.file_set:
    entries:
      - {path: "{{ exporters__folder }}", state: directory}
      - {path: "{{ exporters__folder }}/ca.crt", content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/ca.crt') }}\n"}
      - {path: "{{ exporters__folder }}/host.crt", content: "{{ lookup('ansible.builtin.file', exporters__certificate ~ '.crt') }}\n"}
      - path: "{{ exporters__folder }}/host.key"
        private_key: "{{ lookup('ansible.builtin.file', exporters__certificate ~ '.key') }}"
        owner: primacy_exporter
        mode: "0400"
      - path: "{{ exporters__folder }}/web.yml"
        content: >-
          {{ {'tls_server_config': exporters__web | combine({'client_allowed_sans': ['primacy-scraper']} if exporters__are_recent else {})}
          | to_nice_yaml(indent=2) }}
  no_log: true
  register: exporters__delivered
  when: not ansible_check_mode or (exporters__certificate ~ '.crt') is file # check mode issues no certificates

- name: Start the exporters, and verify them
  ansible.builtin.import_tasks: start.yml
