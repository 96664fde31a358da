"""Starts, stops and restarts the cluster software, and checks whether a restart is safe."""
