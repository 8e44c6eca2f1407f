---
prometheus__folder: /etc/prometheus/primacy
prometheus__alertmanager_folder: /etc/prometheus/primacy-alertmanager
prometheus__exported: "{{ primacy_secrets_dir }}/prometheus"
prometheus__scripts: "{{ role_path }}/../exporters/files"
prometheus__scraper: "{{ primacy_secrets_dir }}/scrapers/primacy-scraper"
prometheus__commands:
  prometheus: >-
    /usr/bin/prometheus --config.file={{ prometheus__folder }}/prometheus.yml --web.listen-address=127.0.0.1:9090
    --storage.tsdb.retention.size={{ provision_root_volume_gib | int * 512 }}MB
  prometheus-alertmanager: >-
    /usr/bin/prometheus-alertmanager --config.file={{ prometheus__alertmanager_folder }}/alertmanager.yml
    --web.listen-address=127.0.0.1:9093 --cluster.listen-address=
# A stopped host stays a target, so that it raises an alert, unless it is a replica.
prometheus__replicas: "{{ primacy_members | selectattr('replica', 'defined') | map(attribute='name') }}"
prometheus__jobs:
  primacy: {port: "{{ primacy_monitor_port | int }}", hosts: "{{ groups['db'] | sort }}"}
  node: {port: 9100, hosts: "{{ primacy_exporter_hosts }}"}
  postgres: {port: 9187, hosts: "{{ groups['db'] | sort }}"}
# What both mon1 and a Prometheus of the user's own need, by file name.
prometheus__files:
  ca.crt: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/ca.crt') }}\n"
  client.crt: "{{ lookup('ansible.builtin.file', prometheus__scraper ~ '.crt') }}\n"
  client.key: "{{ lookup('ansible.builtin.file', prometheus__scraper ~ '.key') }}\n"
  scrape.yml: "{{ lookup('primacy.primacy.template', 'scrape.yml.j2') }}"
  rules.yml: "{{ lookup('ansible.builtin.file', 'rules.yml') }}\n"
prometheus__config:
  global: {evaluation_interval: 15s}
  scrape_configs: "{{ (prometheus__files['scrape.yml'] | from_yaml).scrape_configs }}" # Debian 12's has no scrape_config_files
  rule_files: [rules.yml]
  alerting: {alertmanagers: [{static_configs: [{targets: ["127.0.0.1:9093"]}]}]}
# Check mode issues no certificates.
prometheus__has_certificate: "{{ not ansible_check_mode or (prometheus__scraper ~ '.crt') is file }}"
prometheus__main_file: {prometheus.yml: "{{ prometheus__config | to_nice_yaml(indent=2) }}"}
prometheus__routes_file: {alertmanager.yml: "{{ lookup('primacy.primacy.template', 'alertmanager.yml.j2') }}"}
