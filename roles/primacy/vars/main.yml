---
# Instance types of the hosts that primacy_instance_types does not name.
primacy__instance_types: {app: t3.small, nat: t3.micro, quorum: t3.nano, mon: t3.micro}

# What the role host_base found on this host earlier in this run, so that a task with nothing to do needs no round trip. Without that
# role, and in check mode, the lists are empty and every task runs. Do not use them for anything that the same run may undo.
primacy__found: "{{ host_base__live.stdout | default('') }}"
primacy__found_packages: "{{ primacy__found | regex_findall('found packages: (.*)') | join | split }}"
primacy__found_held: "{{ primacy__found | regex_findall('found held: (.*)') | join | split }}"
# Users without a home or a shell.
primacy__found_users: "{{ primacy__found | regex_findall('found users: (.*)') | join | split }}"
# Mounted devices, by their names in /dev/disk/by-id.
primacy__found_ext4: "{{ primacy__found | regex_findall('found ext4: (.*)') | join | split }}"
# The entries of /etc/primacy and /etc/systemd/system, and the markers of the agent's complete releases.
primacy__found_paths: "{{ primacy__found | regex_findall('found paths: (.*)') | join | split }}"
