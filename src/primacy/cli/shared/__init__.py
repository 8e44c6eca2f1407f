"""What several commands are built from: a playbook's procedure, the verbs of failoverctl, and completion."""
