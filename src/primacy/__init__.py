"""The parts of Primacy that neither choose nor protect the primary."""
