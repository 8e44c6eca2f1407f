"""The layer below the agent and `primacy`. It also runs uninstalled, so it imports itself relatively."""
