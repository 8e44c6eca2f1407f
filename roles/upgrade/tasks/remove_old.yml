---
- name: Delete the old data directories
  primacy.primacy.host_program:
    name: switch_version
    arguments: {step: remove_old}
  register: upgrade__removed
  changed_when: upgrade__removed.result.removed | default([]) | length > 0

- name: Remove the old versions' library primacy_commit
  ansible.builtin.file:
    path: "{{ item | primacy.primacy.bin_dir | dirname }}/lib/plugins/primacy_commit.so"
    state: absent
  loop: "{{ upgrade__removed.result.versions }}"

# apt also removes their extensions. A backup of an old version is restored into a new cluster, which installs its own packages.
- name: Remove the old packages
  ansible.builtin.apt:
    name: "{{ ['postgresql-', 'postgresql-client-'] | product(upgrade__removed.result.versions) | map('join') }}"
    state: absent
    allow_change_held_packages: true
  when: upgrade__removed.result.versions | length > 0
