"""Drills: the part that runs on the nodes, in transient units of their own and never in the agent.

Every node takes part, and they coordinate through DynamoDB, so a drill ends without the controller:

    checking ──▶ preparing ──▶ writing ──▶ removing ──▶ ended
    each node    the primary    the observer writes;    the primary     the observer has
    runs doctor  creates the    the victim causes a     drops the       stored the report
                 login, table   fault that expires      login, table
"""
