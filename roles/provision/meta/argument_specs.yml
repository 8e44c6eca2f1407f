---
argument_specs:
  main:
    short_description: AWS resources
    options:
      provision_cluster: {type: str, description: "The cluster's name, in every resource's name and tag."}
      provision_region: {type: str, description: The AWS region.}
      provision_azs: {type: list, elements: str, description: "Availability Zones, in the order in which nodes are placed."}
      provision_vpc_cidr: {type: str, description: "The VPC's CIDR block."}
      provision_client_cidrs: {type: list, elements: str, description: "Networks that clients may connect from."}
      provision_hba_entries: {type: list, elements: dict, description: "Additional pg_hba.conf entries, whose networks are also allowed."}
      provision_check_port: {type: int, description: "The health check port. 0: disabled."}
      provision_pool_port: {type: int, description: "The port of the poolers on the nodes."}
      provision_private_cidrs: {type: list, elements: str, description: "CIDR blocks of the private subnets, in zone order."}
      provision_public_cidrs: {type: list, elements: str, description: "CIDR blocks of the public subnets, in zone order."}
      provision_vpc_id: {type: str, description: "An existing VPC to build in. Empty: create one."}
      provision_private_subnet_ids: {type: list, elements: str, description: "Existing private subnets, in zone order."}
      provision_public_subnet_ids: {type: list, elements: str, description: "Existing public subnets, in zone order."}
      provision_shared_route_table_ids: {type: list, elements: str, description: "Existing route tables shared with other subnets."}
      provision_node_count: {type: int, description: "Number of database nodes."}
      provision_secrets_dir: {type: path, description: "The secrets directory on the controller, with the SSH key."}
      provision_store_table: {type: str, description: "The DynamoDB table that holds the lease."}
      provision_image_owner: {type: str, description: "The AWS account that publishes the AMI."}
      provision_image_name:
        type: str
        description: "Name pattern of the AMI. The newest match is used. `{arch}` stands for amd64 or arm64, by instance type."
      provision_connect_endpoint:
        type: bool
        description: "Create an EC2 Instance Connect Endpoint unless the VPC has one."
      provision_instance_types: {type: dict, description: "Instance type per role: db, app, nat."}
      provision_root_volume_gib: {type: int, description: "Size of the root volumes, in GiB."}
      provision_data_volume_gib: {type: int, description: "Size of the nodes' data volumes, in GiB."}
      provision_fencing: {type: dict, description: "Fencing of a failed primary. Determines the nodes' IAM permissions."}
      provision_ha_stack: {type: str, description: "The HA stack. Determines the resources that Corosync needs."}
      provision_way_out: {type: str, description: "Egress of the private subnets: nat-instances, nat-gateway or endpoints."}
      provision_kms_key: {type: str, description: "KMS key of all volumes: empty (the account's default), create, or an ARN."}
      provision_backup: {type: bool, description: "True if backups are enabled."}
      provision_backup_bucket: {type: str, description: "The backup bucket: create, or the name of an existing one."}
      provision_backup_copy_region: {type: str, description: "The region of the backup copy. Empty: no copy."}
      provision_backup_copy_kms_key: {type: str, description: "ARN of the KMS key for the backup copy."}
      provision_backup_kms_key: {type: str, description: "ARN of the KMS key for the backups. Empty: S3-managed keys."}
