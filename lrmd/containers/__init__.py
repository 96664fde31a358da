"""Agents in the containers of bundles, run by the host's executor.

`hosted` is what the executor's shell uses. `entering` starts the agent, as a neighbour of the `first_process`, with its
`confinement` and `call_filters`; `first_step` and `read_only_python` keep the host out of reach meanwhile.
`directory` is what the container has mounted, and `tool_calls` answers the tools in there.
"""
