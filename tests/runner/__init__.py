"""`./run test`: which tests belong to which command, how they are run, and what each one took."""
