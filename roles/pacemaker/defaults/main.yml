---
pacemaker_members: "{{ primacy_members | rejectattr('replica', 'defined') }}"
pacemaker_ec2_url: "{{ primacy_endpoint_urls.ec2 | default('') }}"
# The quorum device of a two-node cluster.
pacemaker_quorum_address: >-
  {{ groups['quorum'] | default([]) | sort | map('extract', hostvars, 'primacy_private_ip') | first | default('') }}
