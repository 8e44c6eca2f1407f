---
argument_specs:
  main:
    short_description: AWS resources
    options:
      provision_image_owner: {type: str, description: "The AWS account that publishes the AMI."}
      provision_image_name:
        type: str
        description: "Name pattern of the AMI. The newest match is used. `{arch}` stands for amd64 or arm64, by instance type."
      provision_connect_endpoint:
        type: bool
        description: "Create an EC2 Instance Connect Endpoint unless the VPC has one."
      provision_root_volume_gib: {type: int, description: "Size of the root volumes, in GiB."}
