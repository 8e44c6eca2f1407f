"""Released entry points of programs in `primacy`."""
