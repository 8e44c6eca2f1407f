---
prove_backup__holder: "{{ (prove_backup__status.stdout | from_json).holder }}"
prove_backup__node: "{{ hostvars[prove_backup__extract.node | default(groups['db'] | intersect(groups['up']) | sort | first)] }}"
prove_backup__target: "{{ prove_backup__node.prove_backup__begun.stdout | from_json }}"
# The instance is a restore test's, or that of `primacy extract`. Only two restore tests exclude each other.
prove_backup__name: "{{ primacy_cluster }}-{{ 'extract' if prove_backup__extract is defined else 'proof' }}"
prove_backup__filters:
  tag:Name: "{{ prove_backup__name }}"
  tag:primacy:proof: "{{ primacy_cluster }}"
  instance-state-name: [pending, running, stopping, stopped]
# Restore parameters, shared by the controller and the test instance.
prove_backup__restore: {cluster: "{{ primacy_cluster }}", to: "{{ prove_backup__target.moment }}"}
prove_backup__key: "{{ 'alias/primacy-' ~ primacy_cluster if primacy_kms_key == 'create' else primacy_kms_key }}"
# Empty after a failure, whose reason comes from the controller or from the test instance.
prove_backup__copy: "{{ (hostvars['proof'] | default({})).prove_backup__copy | default({}) }}"
prove_backup__result:
  moment: "{{ prove_backup__target.moment }}"
  is_random: "{{ prove_backup_to == '' }}"
  began: "{{ hostvars['localhost'].prove_backup__began }}"
  wrong: >-
    {{ hostvars['localhost'].prove_backup__wrong | default((hostvars['proof'] | default({})).prove_backup__wrong | default('', true), true)
    or ('' if prove_backup__copy else 'the test instance did not respond') }}
  ledger: "{{ prove_backup__copy.ledger | default('') }}"
  read_s: "{{ prove_backup__copy.read_s | default(0) }}"
# The request to src/primacy/controller/launch.py. With the tag primacy:cluster, the instance would be in the inventory.
prove_backup__launch:
  region: "{{ primacy_region }}"
  image:
    owner: "{{ provision_image_owner | string }}"
    name: "{{ provision_image_name }}"
    id: "{{ primacy_image_id | default('', true) }}"
  instance_type: "{{ prove_backup_instance_type }}"
  key_name: "{{ prove_backup__prefix }}"
  vpc_id: "{{ prove_backup__node.ec2_vpc_id }}"
  subnet_id: "{{ prove_backup__node.ec2_subnet_id }}"
  group: "{{ primacy_cluster }}-app"
  group_ids: "{{ primacy_security_group_ids | default([], true) }}"
  profile: "{{ prove_backup__prefix }}-db"
  tags: >-
    {{ primacy_custom_tags | combine({'Name': prove_backup__name, 'primacy:region': primacy_region,
    'primacy:proof': primacy_cluster | string, 'primacy:proof-run': prove_backup__began | string}) }}
  # An extraction also stores its archive there.
  root_gib: >-
    {{ [prove_backup_volume_gib | int * (2 if prove_backup__extract is defined else 1)
    + [provision_root_volume_gib | int - 16, 0] | max, 65536] | min }}
  root_iops: "{{ primacy_data_volume_iops | int }}"
  root_throughput: "{{ primacy_data_volume_throughput | int }}"
  kms_key: "{{ prove_backup__key }}"
  options:
    InstanceInitiatedShutdownBehavior: terminate
    UserData: |
      #!/bin/sh
      cat >/etc/primacy-proof-end.sh <<'END'
      shutdown -P "+$1"
      # The time starts again while a controller waits for the restore, and the restore reports progress.
      while sleep 600; do
        awaited=$(find /run/failover-agent-work -name awaited -mmin -10 2>/dev/null)
        reported=$(journalctl -q -t primacy-restore --since=-10min -n 1 -o cat)
        if [ -n "$awaited" ] && [ -n "$reported" ]; then shutdown --no-wall -P "+$1"; fi
      done
      END
      # A unit, because a reboot cancels a scheduled shutdown, and this script runs only once.
      cat >/etc/systemd/system/primacy-proof-end.service <<'END'
      [Unit]
      After=systemd-logind.service
      [Service]
      ExecStart=/bin/sh /etc/primacy-proof-end.sh {{ prove_backup_limit_h | int * 60 }}
      [Install]
      WantedBy=multi-user.target
      END
      systemctl enable --now --no-block primacy-proof-end.service
prove_backup__prefix: "{{ primacy_iam_prefix | string }}"
