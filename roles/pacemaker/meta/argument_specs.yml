---
argument_specs:
  main:
    short_description: Pacemaker
    options:
      pacemaker_members: {type: list, elements: dict, description: "All database nodes with name, address, instance_id."}
      pacemaker_ec2_url: {type: str, description: "The EC2 endpoint for fence_aws. Empty: the AWS default."}
      pacemaker_quorum_address: {type: str, description: "Address of the quorum device of a two-node cluster."}
