---
argument_specs:
  main:
    short_description: Pacemaker
    options:
      pacemaker_cluster: {type: str, description: "The cluster's name in Corosync."}
      pacemaker_members: {type: list, elements: dict, description: "All database nodes with name, address, instance_id."}
      pacemaker_profile: {type: str, description: "fast, balanced or patient: how soon an unreachable node is declared failed."}
      pacemaker_secrets_dir: {type: path, description: "The secrets directory on the controller, with the Corosync key."}
      pacemaker_region: {type: str, description: "The region where fence_aws stops instances."}
      pacemaker_ec2_url: {type: str, description: "The EC2 endpoint for fence_aws. Empty: the AWS default."}
      pacemaker_quorum_address: {type: str, description: "Address of the quorum device of a two-node cluster."}
