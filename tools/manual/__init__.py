"""The pages of docs/reference: every one is made from what the code says of itself.

    python -m manual

writes them anew. A fact is changed where it stands, in an error's class, a rule, an option's help.
"""
