"""The check of indexes that other libraries or another version have written. It runs behind a closed gate."""
