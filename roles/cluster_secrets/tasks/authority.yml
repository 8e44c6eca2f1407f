---
- name: Check that the CA's key has not been lost
  ansible.builtin.assert:
    that: (primacy_secrets_dir ~ '/ca.key') is file or (primacy_secrets_dir ~ '/ca.crt') is not file
    quiet: true
    fail_msg: >-
      AuthorityKeyLost: {{ primacy_secrets_dir }}/ca.key is missing, but ca.crt exists. No host would accept a certificate signed by a
      new key. HINT: restore ca.key from your backup of the secrets directory, or replace the CA with `primacy rotate authority`.

- name: Generate the CA key
  community.crypto.openssl_privatekey:
    path: "{{ primacy_secrets_dir }}/ca.key"
    type: ECC
    curve: secp256r1
    mode: "0600"
    regenerate: never

- name: Create the CA certificate
  when: (primacy_secrets_dir ~ '/ca.crt') is not file and not ansible_check_mode
  block:
    - name: Create the CA's signing request
      community.crypto.openssl_csr_pipe:
        privatekey_path: "{{ primacy_secrets_dir }}/ca.key"
        common_name: "{{ primacy_cluster }} cluster authority"
        basic_constraints: ["CA:TRUE", "pathlen:0"]
        basic_constraints_critical: true
        key_usage: [keyCertSign, cRLSign]
        key_usage_critical: true
      register: cluster_secrets_ca_request

    - name: Self-sign the CA certificate
      community.crypto.x509_certificate:
        path: "{{ primacy_secrets_dir }}/ca.crt"
        csr_content: "{{ cluster_secrets_ca_request.csr }}"
        privatekey_path: "{{ primacy_secrets_dir }}/ca.key"
        provider: selfsigned
        selfsigned_not_before: -1h # for clocks that are behind
        selfsigned_not_after: "+{{ cluster_secrets_ca_days }}d"
        mode: "0600"
