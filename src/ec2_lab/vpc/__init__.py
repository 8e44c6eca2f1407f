"""The VPC in the kernel: links, route tables, security groups and the internet gateway."""

from ec2_lab.vpc.wires import Vpc, sweep

__all__ = ["Vpc", "sweep"]
