---
- name: Generate the CA key
  community.crypto.openssl_privatekey:
    path: "{{ cluster_secrets_dir }}/ca.key"
    type: ECC
    curve: secp256r1
    mode: "0600"

- name: Check whether the CA certificate exists
  ansible.builtin.stat:
    path: "{{ cluster_secrets_dir }}/ca.crt"
    get_checksum: false
  register: cluster_secrets_ca

- name: Create the CA certificate
  when: not cluster_secrets_ca.stat.exists and not ansible_check_mode
  block:
    - name: Create the CA's signing request
      community.crypto.openssl_csr_pipe:
        privatekey_path: "{{ cluster_secrets_dir }}/ca.key"
        common_name: "{{ cluster_secrets_cluster }} cluster authority"
        basic_constraints: ["CA:TRUE", "pathlen:0"]
        basic_constraints_critical: true
        key_usage: [keyCertSign, cRLSign]
        key_usage_critical: true
      register: cluster_secrets_ca_request

    - name: Self-sign the CA certificate
      community.crypto.x509_certificate:
        path: "{{ cluster_secrets_dir }}/ca.crt"
        csr_content: "{{ cluster_secrets_ca_request.csr }}"
        privatekey_path: "{{ cluster_secrets_dir }}/ca.key"
        provider: selfsigned
        selfsigned_not_after: "+{{ cluster_secrets_ca_days }}d"
        mode: "0600"
