---
# The unit's file is removed last, so that an interrupted run is repeated.
- name: Stop and remove the verifier, if it is installed
  ansible.builtin.shell: # noqa: command-instead-of-module
    cmd: |
      set -e
      systemctl disable --now failover-iam-login.service
      rm -rf /var/lib/private/failover-iam-login /var/lib/failover-iam-login /var/lib/failover-iam-login.started-with
      rm -f {{ iam_login__settings_file }} {{ iam_login__unit }}
      systemctl daemon-reload
    removes: "{{ iam_login__unit }}"
