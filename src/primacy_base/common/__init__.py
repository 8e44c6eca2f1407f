"""The library that all our programs share. It imports only the standard library."""
