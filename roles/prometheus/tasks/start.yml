---
- name: Check Prometheus's configuration and rules
  primacy.primacy.host_program:
    name: check_prometheus
    arguments: {path: "{{ prometheus__folder }}/prometheus.yml"}
  changed_when: false

- name: Start Prometheus and Alertmanager, or restart them if their files have changed
  primacy.primacy.file_set:
    entries: []
    units:
      - name: prometheus-alertmanager
        reads: ["{{ prometheus__alertmanager_folder }}/*", /etc/systemd/system/prometheus-alertmanager.service.d/60-primacy.conf]
        record: "{{ prometheus__alertmanager_folder }}/.prometheus-alertmanager.started-with"
      - name: prometheus
        reads: ["{{ prometheus__folder }}/*", /etc/systemd/system/prometheus.service.d/60-primacy.conf]
        record: "{{ prometheus__folder }}/.prometheus.started-with"

- name: Verify that the running hosts are scraped, the rules are evaluated, and Alertmanager is ready
  primacy.primacy.host_program:
    name: verify_prometheus
    arguments:
      running: "{{ groups['up'] }}"
      targets: "{{ prometheus__jobs.values() | map(attribute='hosts') | flatten | length }}"
      rules: "{{ (prometheus__files['rules.yml'] | from_yaml).groups | map(attribute='rules') | flatten | length }}"
  changed_when: false

- name: Report that no alert is delivered
  ansible.builtin.debug:
    msg: >-
      Prometheus evaluates its rules, but nobody is told when all nodes are down. HINT: set primacy_sns_topic, primacy_webhook_url or
      primacy_slack_url.
  when: not (primacy_sns_topic or primacy_webhook_url or primacy_slack_url)
