---
# Runs on the writer's primary. The standby cluster keeps its data, and is not promoted.
- name: Detach from the standby cluster, which cannot follow a change of version
  ansible.builtin.command: failoverctl region detach --as-writer --yes --json --reason 'primacy upgrade'
  register: upgrade__detached
  changed_when: upgrade__detached.rc == 0 and (upgrade__detached.stdout | from_json).changed
  # Going back must not depend on the new version. `primacy upgrade` then detaches afterwards.
  failed_when: upgrade__detached.rc != 0 and upgrade__plan.step != 'go_back'
  when: upgrade_pair_part == 'writer' and inventory_hostname == upgrade__plan.primary
