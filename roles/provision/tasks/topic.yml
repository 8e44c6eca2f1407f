---
# provision__topic_step is `create` or `remove`.
- name: Manage the SNS topic and its subscriptions, step {{ provision__topic_step }}
  primacy.primacy.controller:
    program: sns_topic
    step: "{{ provision__topic_step }}"
    request:
      region: "{{ primacy_region }}"
      cluster: "{{ primacy_cluster | string }}"
      endpoints: "{{ primacy_sns_subscriptions if provision__topic_step == 'create' else [] }}"
      dry: "{{ ansible_check_mode }}"
  environment: "{{ primacy_tag_environment }}"
  register: provision__topic
  check_mode: false
