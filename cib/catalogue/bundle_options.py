"""Options of a bundle's container, network, port mappings and storage mappings.

Source: Pacemaker Explained, "Bundles".
"""

from __future__ import annotations

from cib.catalogue.setting import Setting

_RUNTIME = (
    Setting("image", "string", "", "the image, which each node has to have"),
    Setting("replicas", "nonnegative_integer", "", "how many containers there are (promoted-max, or 1)"),
    Setting("replicas-per-host", "nonnegative_integer", "1", "how many of them may run on one node"),
    Setting("promoted-max", "nonnegative_integer", "0", "in how many the resource inside is promoted"),
    Setting("run-command", "string", "", "the first process of a container"),
    Setting("network", "string", "", "the network of the containers, such as host"),
    Setting("options", "string", "", "more options for the command that runs a container"),
)
BUNDLE_OPTIONS = {
    "podman": _RUNTIME,
    "docker": _RUNTIME,
    "network": (
        Setting("ip-range-start", "string", "", "the address of the first container; the others have the next ones"),
        Setting("host-interface", "string", "", "the interface that gets the addresses"),
        Setting("host-netmask", "nonnegative_integer", "32", "the length of their prefix"),
        Setting("control-port", "port", "3121", "lets a resource run inside without addresses"),
        Setting("add-host", "boolean", "true", "whether the containers know each other's names"),
    ),
    "port-mapping": (
        Setting("id", "string", "", "its name"),
        Setting("port", "port", "", "a port that is reached from outside"),
        Setting("internal-port", "port", "", "the port inside, where it is another one"),
        Setting("range", "string", "", "several ports, as 8000-8010"),
    ),
    "storage-mapping": (
        Setting("id", "string", "", "its name"),
        Setting("source-dir", "string", "", "a directory of the host"),
        Setting("source-dir-root", "string", "", "below this one of the host, each container has its own"),
        Setting("target-dir", "string", "", "where it is in the container"),
        Setting("options", "string", "", "of the mount, such as ro"),
    ),
}
"""The options of each bundle component, keyed by its XML tag."""
