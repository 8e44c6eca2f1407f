---
# For a play that needs only the variables of this role.
