"""The benchmarks of `./run measure`, and the tables they write."""
