---
monitor__folder: /etc/failover-monitor
monitor__program: /opt/failover-agent/current/bin/failover-monitor
monitor__certificate: "{{ primacy_secrets_dir }}/monitors/{{ inventory_hostname }}"
monitor__files:
  - {path: "{{ monitor__folder }}", state: directory}
  - path: "{{ monitor__folder }}/monitor.yml"
    content: "{{ monitor__settings }}"
    validate: "{{ '' if ansible_check_mode else monitor__program ~ ' --check --config %s' }}"
  - path: "{{ monitor__folder }}/maintenance-window"
    state: "{{ 'file' if primacy_maintenance_window | primacy.primacy.window_text else 'absent' }}"
    content: "{{ primacy_maintenance_window | primacy.primacy.window_text }}\n"
  - path: "{{ monitor__folder }}/auto-replace"
    state: "{{ 'file' if primacy_auto_replace | bool else 'absent' }}"
    content: "on\n"
  - path: "{{ monitor__folder }}/pooler-port"
    state: "{{ 'file' if primacy_pool_hosts | intersect(groups['db'] | default([])) else 'absent' }}"
    content: "{{ primacy_pool_port | int }}\n"
  - path: /etc/systemd/system/failover-monitor.service
    content: "{{ lookup('primacy.primacy.template', 'failover-monitor.service.j2') }}"
monitor__unit:
  name: failover-monitor.service
  reads: [/opt/failover-agent/current, "{{ monitor__folder }}/*", /etc/systemd/system/failover-monitor.*]
  record: /var/lib/failover-monitor.started-with
# Each starts the service of the same name.
monitor__triggers: >-
  {{ ['failover-schedule.timer', 'failover-verify.timer', 'failover-housekeeping.timer', 'failover-checksums.path']
  + (['failover-replica-drain.path'] if inventory_hostname in primacy_replica_hosts else []) }}
monitor__job_files: >-
  {%- set entries = [] -%}
  {%- for trigger in monitor__triggers -%}
  {%- for unit in [trigger | splitext | first ~ '.service', trigger] -%}
  {{- entries.append({'path': '/etc/systemd/system/' ~ unit, 'content': lookup('ansible.builtin.file', unit, rstrip=false)}) -}}
  {%- endfor -%}
  {%- endfor -%}
  {{ entries }}
monitor__drill: /etc/systemd/system/failover-schedule.service.d/drill.conf
# No directory without a window: Debian's packages delete empty ones there when they are installed.
monitor__drill_files: >-
  {{ [{'path': monitor__drill | dirname, 'state': 'directory'},
  {'path': monitor__drill, 'content': lookup('primacy.primacy.template', 'failover-schedule-drill.conf.j2')}]
  if primacy_drill_window else [{'path': monitor__drill, 'state': 'absent'}] }}
monitor__config:
  cluster: "{{ primacy_cluster }}"
  node: "{{ inventory_hostname }}"
  members: "{{ primacy_members }}"
  store:
    table: "{{ primacy_store_table }}"
    region: "{{ primacy_region }}"
    endpoint_url: "{{ primacy_endpoint_urls.dynamodb | default('') }}"
  postgres:
    version: "{{ postgresql_version | int }}"
    port: "{{ postgresql_port | int }}"
    data_mount: "{{ postgresql_data_mount }}"
  tls: {ca: "{{ monitor__folder }}/ca.crt", cert: "{{ monitor__folder }}/node.crt", key: "{{ monitor__folder }}/node.key"}
  port: "{{ primacy_monitor_port | int }}"
  max_bytes: "{{ monitor_max_mib | int * 1048576 }}"
  thresholds: "{{ monitor_thresholds }}"
monitor__settings: >-
  {{ monitor__config | combine(monitor__cloudwatch_config if primacy_has_cloudwatch else {},
  monitor__generation_config, monitor__source_config,
  {'writer_dns': primacy_writer_record | combine({'endpoint_url': primacy_endpoint_urls.route53 | default('')})}
  if primacy_writer_record else {},
  monitor__replicas_config if primacy_replica_hosts else {}) | to_nice_yaml(indent=2) }}
monitor__generation_config: "{{ {'generation': primacy_generation} if primacy_generation > 1 else {} }}"
monitor__source_config: "{{ {'awaits_source': true} if primacy_awaits_source | default(false) else {} }}"
monitor__replicas_config:
  autoscaling: "{{ primacy_replica_policy }}"
  ec2_endpoint_url: "{{ primacy_endpoint_urls.ec2 | default('') }}"
monitor__events:
  sns_topic: "{{ primacy_topic_arn }}"
  sns_endpoint_url: "{{ primacy_endpoint_urls.sns | default('') }}"
  webhook_url: "{{ primacy_webhook_url | default('', true) }}"
  slack_url: "{{ primacy_slack_url | default('', true) }}"
monitor__cloudwatch_config:
  cloudwatch: "{{ monitor__cloudwatch_urls | combine({'unfiltered_logs': true} if monitor_unfiltered_logs | bool else {}) }}"
monitor__cloudwatch_urls:
  monitoring_endpoint_url: "{{ primacy_endpoint_urls.monitoring | default('') }}"
  logs_endpoint_url: "{{ primacy_endpoint_urls.logs | default('') }}"
monitor__cloudwatch_request:
  region: "{{ primacy_region }}"
  cluster: "{{ primacy_cluster }}"
  dry: "{{ ansible_check_mode }}"
  retention_days: "{{ monitor_log_retention_days | int }}"
  topic: "{{ primacy_topic_arn }}"
  nodes: "{{ groups['db'] | default([]) }}"
  running: "{{ groups['db'] | default([]) | intersect(groups['up'] | default([])) }}"
  has_partner: "{{ primacy_has_terms | default(false) }}"
  in_use: "{{ primacy_has_cloudwatch }}"
  delete_logs: "{{ monitor__delete_logs | default(false) | bool }}"
