---
# Not `main`, which would add a validation task to every role that depends on this one.
argument_specs:
  module:
    short_description: The module file_set
    description: Has no tasks and no variables. `ansible-doc primacy.primacy.file_set` shows the module's options.
    options: {}
