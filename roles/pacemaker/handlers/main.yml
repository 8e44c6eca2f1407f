---
# One node reloads the whole cluster. It must be one that was already running; a new node started with these settings.
- name: Reload the Corosync configuration
  ansible.builtin.command: corosync-cfgtool -R
  changed_when: true
  when: inventory_hostname == pacemaker__teller and '/etc/corosync/corosync.conf' in pacemaker__written.changed_paths
