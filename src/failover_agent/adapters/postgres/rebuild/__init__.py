"""Creates or replaces the data directory: initdb, clone, rewind, restore and adoption."""
