---
# What all scenarios share. One lab for all of them: the scenario `default` makes it and removes it, each role's scenario
# builds on what stands in it and first makes what it presumes and does not find (molecule/shared/converge_prerequisites.py).
prerun: false # nothing to fetch: collections come with the locked PyPI package
shared_state: true
driver:
  name: default
platforms: # who there is, the inventory asks of the lab's EC2
  - name: localhost
ansible:
  env:
    EC2_LAB: ${EC2_LAB_OF_MOLECULE:-molecule}
    # Where create.yml writes the lab's address and keys, for every AWS client there is.
    AWS_CONFIG_FILE: ${MOLECULE_PROJECT_DIRECTORY}/.cache/molecule/aws
    AWS_SHARED_CREDENTIALS_FILE: ${MOLECULE_PROJECT_DIRECTORY}/.cache/molecule/credentials
    AWS_EC2_METADATA_DISABLED: "true"
    PRIMACY_SECRETS_DIR: ${MOLECULE_PROJECT_DIRECTORY}/.cache/molecule/secrets
    # What converged, and what the last run of each scenario's playbook changed.
    PRIMACY_MOLECULE_DIR: ${MOLECULE_PROJECT_DIRECTORY}/.cache/molecule/runs
    ANSIBLE_CONFIG: ${MOLECULE_PROJECT_DIRECTORY}/ansible.cfg
    ANSIBLE_CALLBACK_PLUGINS: ${MOLECULE_PROJECT_DIRECTORY}/molecule/shared/callback_plugins
    ANSIBLE_CALLBACKS_ENABLED: record_changes
    # Machines come and go only in `provision` and `teardown`, which read the inventory anew.
    ANSIBLE_INVENTORY_CACHE: "true"
    ANSIBLE_INVENTORY_CACHE_PLUGIN: ansible.builtin.jsonfile
    ANSIBLE_INVENTORY_CACHE_CONNECTION: ${MOLECULE_PROJECT_DIRECTORY}/.cache/molecule/inventory
    # Before create and after destroy there is no region to ask.
    ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED: "false"
  playbooks:
    side_effect: ../shared/converge_prerequisites.yml
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_PROJECT_DIRECTORY}/molecule/shared/inventory
provisioner:
  name: ansible # without `env`: that would take the place of what a scenario adds to the one above
scenario:
  # side_effect makes what a scenario presumes (`prepare` would do it for the first scenario only: the state is shared).
  # The first check runs on hosts that the role has not seen; what the second finds to change, verify.yml refuses.
  test_sequence: [create, side_effect, check, converge, idempotence, check, verify, destroy]
  converge_sequence: [create, side_effect, converge]
  check_sequence: [create, side_effect, check]
  create_sequence: [create]
  destroy_sequence: [destroy]
