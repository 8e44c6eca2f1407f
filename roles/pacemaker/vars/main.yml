---
# Corosync's token timeout, the timeout for the quorum device's vote, and how long Pacemaker waits for a restarting agent.
pacemaker__timings: >-
  {{ {'fast': {'token_ms': 1000, 'vote_ms': 3000, 'silence_s': 20},
  'balanced': {'token_ms': 2000, 'vote_ms': 5000, 'silence_s': 30},
  'patient': {'token_ms': 5000, 'vote_ms': 12000, 'silence_s': 60}}[primacy_profile] }}
pacemaker__names: "{{ pacemaker_members | map(attribute='name') }}"
pacemaker__instances: "{{ pacemaker__names | zip(pacemaker_members | map(attribute='instance_id')) | map('join', ':') }}"
pacemaker__has_third_vote: "{{ pacemaker_members | length == 2 }}"
pacemaker__packages: >-
  {{ ['corosync', 'pacemaker', 'pacemaker-cli-utils', 'fence-agents-aws', 'curl']
  + (['corosync-qdevice'] if pacemaker__has_third_vote else []) }}
# Written before the packages are installed, because installation starts their services.
pacemaker__files:
  - {path: /etc/corosync, state: directory}
  # pcsd would allow password logins, and no node serves as a quorum device.
  - {path: /etc/systemd/system/pcsd.service, link: /dev/null}
  - {path: /etc/systemd/system/corosync-qnetd.service, link: /dev/null}
  - {path: /etc/systemd/system/pacemaker.service.d, state: directory}
  - path: /etc/systemd/system/pacemaker.service.d/60-primacy.conf
    content: "{{ lookup('primacy.primacy.template', 'pacemaker.conf.j2') }}"
  - {path: /usr/lib/ocf/resource.d/primacy, state: directory}
  - path: /usr/lib/ocf/resource.d/primacy/postgresql
    content: "{{ lookup('ansible.builtin.file', 'postgresql', rstrip=false) }}"
    mode: "0755"
  - path: /usr/lib/ocf/resource.d/primacy/vpc_route
    content: "{{ lookup('ansible.builtin.file', 'vpc_route', rstrip=false) }}"
    mode: "0755"
  - path: /usr/sbin/fence_primacy
    content: "{{ lookup('ansible.builtin.file', 'fence_primacy', rstrip=false) }}"
    mode: "0755"
pacemaker__key:
  path: /etc/corosync/authkey
  content: "{{ lookup('ansible.builtin.file', primacy_secrets_dir ~ '/corosync-key') }}"
  mode: "0400"
pacemaker__corosync: "{{ lookup('primacy.primacy.template', 'corosync.conf.j2') }}"
# The first node on which Pacemaker is running.
pacemaker__speaker: >-
  {%- set able = [] -%}
  {%- for name in ansible_play_hosts if 'runs pacemaker.service' in hostvars[name].pacemaker__here.stdout | default('') -%}
  {{- able.append(name) -}}
  {%- endfor -%}
  {{ able | first | default('') }}
