"""Options of a bundle's container, network, port mappings and storage mappings.

Source: Pacemaker Explained, "Bundles".
"""

from __future__ import annotations

from cib.catalogue.option_definition import Setting

_RUNTIME = (
    Setting("image", "string", "", "Names the container image, which must be present on every node"),
    Setting("replicas", "nonnegative_integer", "", "Sets the number of containers (by default promoted-max, or 1)"),
    Setting("replicas-per-host", "nonnegative_integer", "1", "Limits the number of containers on one node"),
    Setting(
        "promoted-max", "nonnegative_integer", "0", "Sets the number of containers in which the resource is promoted"
    ),
    Setting("run-command", "string", "", "Sets the command that runs as the container's first process"),
    Setting("network", "string", "", "Selects the container network, such as host"),
    Setting("options", "string", "", "Adds options to the podman run or docker run command"),
)
BUNDLE_OPTIONS = {
    "podman": _RUNTIME,
    "docker": _RUNTIME,
    "network": (
        Setting(
            "ip-range-start", "string", "", "Assigns consecutive IP addresses to the containers, starting with this one"
        ),
        Setting("host-interface", "string", "", "Names the host interface on which the IP addresses are added"),
        Setting("host-netmask", "nonnegative_integer", "32", "Sets the prefix length of the containers' IP addresses"),
        Setting(
            "control-port",
            "port",
            "3121",
            "Sets the TCP port on which the cluster connects to each container to manage the resource "
            "inside it. If this port is set, ip-range-start is not required",
        ),
        Setting("add-host", "boolean", "true", "Adds the names of all replicas to /etc/hosts in each container"),
    ),
    "port-mapping": (
        Setting("id", "string", "", "Identifies the mapping"),
        Setting("port", "port", "", "Forwards this host port to the container"),
        Setting("internal-port", "port", "", "Sets the port inside the container, if it differs from the host port"),
        Setting("range", "string", "", "Forwards a range of ports, such as 8000-8010"),
    ),
    "storage-mapping": (
        Setting("id", "string", "", "Identifies the mapping"),
        Setting("source-dir", "string", "", "Names the host directory to mount in the container"),
        Setting(
            "source-dir-root", "string", "", "Names a host directory in which each container gets its own subdirectory"
        ),
        Setting("target-dir", "string", "", "Sets the mount point inside the container"),
        Setting("options", "string", "", "Sets mount options, such as ro"),
    ),
}
"""The options of each bundle component, keyed by its XML tag."""
