"""`./run demo`: its scenario, progress report and plot."""
