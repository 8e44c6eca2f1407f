"""Programs for any host's system Python. They may run before anything is installed.

Tasks call them through the module `host_program`. Units get a copy from the filter `host_program_files`.
"""
