---
- name: Check Prometheus's configuration and rules
  ansible.builtin.command: promtool check config {{ prometheus__folder }}/prometheus.yml
  changed_when: false

- name: Start Prometheus and Alertmanager, or restart them if their files have changed
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', prometheus__scripts ~ '/start.sh') }}", start.sh, "{{ item[0] }}", "{{ item[1] }}"]
  loop:
    - ["{{ prometheus__alertmanager_folder }}", prometheus-alertmanager]
    - ["{{ prometheus__folder }}", prometheus]
  register: prometheus__started
  changed_when: prometheus__started.stdout != ''
  environment: {CHECK_MODE: "{{ ansible_check_mode }}"}
  check_mode: false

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
