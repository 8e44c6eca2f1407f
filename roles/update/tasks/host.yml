---
# Updates one host. For a database node, this is a step of roles/rolling.
- name: Move the routes to another NAT instance
  ansible.builtin.include_role: {name: nat_instance, tasks_from: routes_away}
  when: primacy_role == 'nat'

- name: Install the packages and restart the services
  ansible.builtin.import_tasks: step.yml
  vars: {update__step: apply}

- name: Reboot
  ansible.builtin.reboot:
    reboot_timeout: 900
  when: update__result.reboot

- name: Restart the only node in place
  ansible.builtin.include_tasks: in_place.yml
  when: update__result.in_place

- name: Verify that the host is no worse off
  ansible.builtin.import_tasks: step.yml
  vars: {update__step: verify}

- name: Move the routes back
  ansible.builtin.include_role: {name: nat_instance, tasks_from: routes_back}
  when: primacy_role == 'nat'

- name: End the host's update
  ansible.builtin.import_tasks: step.yml
  vars: {update__step: finish}

- name: Record that nothing more is due
  ansible.builtin.set_fact:
    update__found: "{{ update__found | combine({'due': false}) }}"

# After the host's update has ended, so that a refusal leaves it serving.
- name: Check that the logical slots work with the new version
  ansible.builtin.include_tasks: slots.yml
  when: update__is_node
