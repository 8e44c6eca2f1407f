"""Checks the controller and its AWS account before anything is created."""
