---
# Empty: the AWS default endpoint, whose certificate every host trusts.
backup_s3_endpoint: "{{ (primacy_endpoint_urls | default({}, true)).s3 | default('', true) | urlsplit('netloc') }}"
