---
# The variables postgresql_* come from the role postgresql, which runs first in the same play.
storage__is_on: "{{ primacy_data_volume_max_gib | int > 0 }}"
storage__program: /opt/failover-agent/current/venv/bin/primacy-node
storage__device_unit: "{{ postgresql_data_device | regex_replace('^/', '') | replace('-', '\\x2d') | replace('/', '-') }}.device"
# What provision.yml found, if it is part of this run.
storage__provisioned: "{{ hostvars['localhost'].provision_data_volumes.result | default({}) }}"
storage__size_gib: "{{ storage__provisioned.sizes_gib[primacy_data_volume_id] | default(0) }}"
storage__did_not_grow: "{{ storage__grown.msg is defined and not ansible_check_mode }}" # which gives a new volume no file system
storage__grows_at_boot: "{{ storage__is_on or storage__did_not_grow }}"
storage__settings: >-
  {{ {'node': inventory_hostname, 'device': postgresql_data_device, 'mount': postgresql_data_mount,
  'max_gib': primacy_data_volume_max_gib | int,
  'volumes': dict(groups['db'] | zip(groups['db'] | map('extract', hostvars, 'primacy_data_volume_id'))),
  'region': primacy_region, 'endpoint_url': primacy_endpoint_urls.ec2 | default('', true)} }}
storage__at_boot:
  - {path: /etc/systemd/system/local-fs.target.wants, state: directory}
  - path: /etc/systemd/system/local-fs.target.wants/failover-storage-boot.service
    link: /etc/systemd/system/failover-storage-boot.service
storage__files:
  - path: /etc/primacy/storage.json
    state: "{{ 'file' if storage__is_on else 'absent' }}"
    content: "{{ storage__settings | to_nice_json if storage__is_on else '' }}\n"
  - path: /etc/systemd/system/failover-storage-boot.service
    state: "{{ 'file' if storage__grows_at_boot else 'absent' }}"
    content: "{{ lookup('primacy.primacy.template', 'failover-storage-boot.service.j2') }}"
