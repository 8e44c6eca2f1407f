"""The faults and disturbances that a fault test injects."""
