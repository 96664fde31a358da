"""The host paths that are mounted into a bundle's container, shared by the scheduler and the executor."""

INSIDE = "/.pacekeeper"
"""The mount point of the container's host directory inside the container."""
HOSTS_AGENTS = f"{INSIDE}/ocf"
CONTAINER_INIT = f"{INSIDE}/first"
USUAL_DIRECTORY = "/var/lib/pacekeeper/bundles"
USUAL_AGENTS = "/usr/lib/ocf"
ASKER_VARIABLE = "PACEKEEPER_BUNDLE_NODE"
"""The environment variable that names the bundle node on whose behalf a tool runs."""
REPLICATION = "_REPL_INFO"
"""The suffix of the cluster properties in which the MySQL, MariaDB and Redis agents record the primary."""


def mount_options(container: str, directory: str = USUAL_DIRECTORY, agents: str = USUAL_AGENTS) -> str:
    """Return the `-v` options for `podman run` or `docker run` that mount Pacekeeper's per-container directory and the
    host's agents in a bundle.

    The executor later replaces the default host paths with those of its node.
    """
    return f" -v {directory}/{container}:{INSIDE}:ro,Z -v {agents}:{HOSTS_AGENTS}:ro"
