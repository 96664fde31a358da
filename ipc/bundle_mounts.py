"""What a bundle's container is given by its host: the policy engine names it, the executor provides it."""

INSIDE = "/.pacekeeper"
"""Where a container finds the directory that its host keeps for it."""
HOSTS_AGENTS = f"{INSIDE}/ocf"
FIRST_PROCESS = f"{INSIDE}/first"
USUAL_DIRECTORY = "/var/lib/pacekeeper/bundles"
USUAL_AGENTS = "/usr/lib/ocf"
ASKER_VARIABLE = "PACEKEEPER_BUNDLE_NODE"
"""Tells a tool that it works for the inside of a container, and which node that is."""
REPLICATION = "_REPL_INFO"
"""How the properties end in which the agents of MySQL, MariaDB and Redis keep who is the primary."""


def mount_options(container: str, directory: str = USUAL_DIRECTORY, agents: str = USUAL_AGENTS) -> str:
    """Options of `podman run` and `docker run`. An executor puts its own directories in the place of the usual ones."""
    return f" -v {directory}/{container}:{INSIDE}:ro,Z -v {agents}:{HOSTS_AGENTS}:ro"
