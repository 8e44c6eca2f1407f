---
# Runs a scenario against a cluster that is already running, instead of building one role by role as config.yml does.
# The caller supplies the lab's environment, PRIMACY_MOLECULE_DIR and ANSIBLE_INVENTORY (tests/lab/provisioning/test_molecule.py).
prerun: false
driver:
  name: default
platforms:
  - name: localhost
ansible:
  env:
    ANSIBLE_CONFIG: ${MOLECULE_PROJECT_DIRECTORY}/ansible.cfg
    ANSIBLE_CALLBACK_PLUGINS: ${MOLECULE_PROJECT_DIRECTORY}/molecule/shared/callback_plugins
    ANSIBLE_CALLBACKS_ENABLED: record_changes
  executor:
    args:
      ansible_playbook:
        - --inventory=${ANSIBLE_INVENTORY}
provisioner:
  name: ansible
scenario:
  test_sequence: [converge, idempotence, check, verify]
