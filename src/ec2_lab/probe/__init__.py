"""An independent check that packets in the VPC behave as the API describes.

It shares only namespace names with the code that builds the VPC. It queries the API like any client, computes
where each packet should arrive, sends it, and listens on every interface.
"""

from ec2_lab.probe.packets import Disagreement, disagreements

__all__ = ["Disagreement", "disagreements"]
