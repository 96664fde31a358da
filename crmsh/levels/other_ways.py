"""Commands that people know from clusters with Corosync, and how the same is done here."""

OTHER_WAYS = {
    "corosync": "links and nodes stand in ha.cf: 'crm cluster copy FILE' gives all nodes the same one",
    "cluster.geo_init": "tickets are granted with 'crm site ticket grant TICKET', by a person or by booth",
}
_SAME = {"cluster.geo_join": "cluster.geo_init"}


def other_way(name: str) -> str:
    """What to do instead of `LEVEL.COMMAND`; empty where nothing is known."""
    name = name.replace("-", "_")
    return OTHER_WAYS.get(_SAME.get(name, name), "")
