---
- name: Delete the old data directories
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: remove_old}
  register: upgrade__removed
  changed_when: upgrade__removed.result.removed | default([]) | length > 0

# apt also removes their extensions. A backup of an old version is restored into a new cluster, which installs its own packages.
- name: Remove the old packages
  ansible.builtin.apt:
    name: "{{ ['postgresql-', 'postgresql-client-'] | product(upgrade__removed.result.versions) | map('join') }}"
    state: absent
    allow_change_held_packages: true
  when: upgrade__removed.result.versions | length > 0
