"""Runs resource agents inside the containers of bundles, from the host's executor.

The daemon uses `lrmd.containers.manager`. `lrmd.containers.entering` starts an agent with the same confinement and
seccomp filters as the container's init process. `lrmd.containers.agent_exec` and `lrmd.containers.read_only_python`
protect the host meanwhile. `lrmd.containers.cluster_tool_proxy` serves the cluster tools in the container, through the
mount that `lrmd.containers.shared_tool_directory` provides.
"""
