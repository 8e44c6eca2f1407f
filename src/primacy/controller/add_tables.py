"""Associate more route tables with an existing gateway VPC endpoint.

Usage: add_tables.py REGION ENDPOINT_ID ROUTE_TABLE_ID…
"""

from __future__ import annotations

import sys

import boto3

if __name__ == "__main__":
    region, endpoint, *tables = sys.argv[1:]
    ec2 = boto3.client("ec2", region_name=region)
    ec2.modify_vpc_endpoint(VpcEndpointId=endpoint, AddRouteTableIds=tables)
