---
- name: Apply the data volumes' minimum size, IOPS, throughput and tags
  primacy.primacy.controller:
    program: data_volumes
    step: apply
    request: "{{ provision_request }}"
  register: provision_data_volumes
  check_mode: false
  vars:
    provision_request: >-
      {{ {'region': primacy_region, 'cluster': primacy_cluster | string, 'size_gib': primacy_data_volume_gib | int,
      'autoscaling': primacy_data_volume_max_gib | int > 0, 'dry': ansible_check_mode}
      | combine(provision_data_volume_speed) }}
