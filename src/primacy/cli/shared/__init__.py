"""Parts of several commands: a playbook's procedure, the verbs of failoverctl, and completion."""
