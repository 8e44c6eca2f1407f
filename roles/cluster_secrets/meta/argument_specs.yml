---
argument_specs:
  main:
    short_description: Passwords, keys and certificates
    options: &options
      cluster_secrets_passwords: {type: list, elements: str, description: "Names of the passwords to generate."}
      cluster_secrets_renew_days: {type: int, description: "Renew a certificate this many days before it expires."}
      cluster_secrets_node_days: {type: int, description: "Validity of a node certificate, in days."}
      cluster_secrets_ca_days: {type: int, description: "Validity of the CA certificate, in days."}
  nodes:
    short_description: Node certificates
    options: *options
