"""`primacy stop` and `primacy start`: switch a whole cluster off and on."""
