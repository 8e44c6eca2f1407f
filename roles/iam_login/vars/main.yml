---
iam_login__principals: "{{ postgresql_iam_logins | default([]) | primacy.primacy.iam_principals }}"
iam_login__unit: /etc/systemd/system/failover-iam-login.service
iam_login__settings_file: /etc/failover-iam-login.json
iam_login__settings: "{{ iam_login__own | combine({'partner': primacy_pair.cluster} if primacy_pair | default({}) else {}) }}"
iam_login__own:
  cluster: "{{ primacy_cluster }}"
  issuers: "{{ iam_login__issuers.result }}"
  principals: "{{ iam_login__principals }}"
  keys_endpoint_url: "{{ (primacy_endpoint_urls | default({}, true)).sts_oidc | default('', true) }}"
