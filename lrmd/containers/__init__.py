"""Agents in the containers of bundles, run by the host's executor.

`hosted` is what the executor's shell uses. `entering` becomes the agent, as a neighbour of the `first_process` and with
its `confinement`. `directory` is what the container has mounted, and `tool_calls` answers the tools in there.
"""
