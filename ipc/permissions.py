"""Who may do what at each door of a node: the one table by which the daemons admit and refuse.

docs/user/security.md shows the same table to people, and tests compare the two with each other and with a live node.

`Who` is never what somebody says of himself. On a Unix socket the kernel tells user and groups (`ipc.credentials`),
which makes him ROOT, DAEMONS, MEMBER or OTHER; which of the other members he is, only the controller can tell, who has
the configuration with the access lists. So nothing but `crmd.socket` may treat members differently.
"""

from enum import Enum


class Who(Enum):
    """Somebody at a door, as the page's columns name him."""

    ROOT = "root"
    DAEMONS = "daemons' user"
    """The user that the daemons run as: on a usual node that is root."""
    HACLUSTER = "hacluster"
    MEMBER = "member, lists off"
    """Of group haclient, while the option enable-acl is off."""
    LISTED = "member with a list"
    UNLISTED = "member without one"
    OTHER = "others"
    REMOTE = "remote user"
    """Has logged in at the port for other machines."""


class Right(Enum):
    """The answer to whether somebody may do something."""

    YES = "yes"
    NO = "no"
    LISTS = "lists"
    """What his access list allows; while the lists are off, everything."""
    OWN = "own"
    """With what is his own: his files, or processes that run as the same user."""


class Door(Enum):
    """A way into the cluster from outside of its daemons."""

    HEARTBEAT = "heartbeat.socket"
    EXECUTOR = "lrmd.socket"
    CONTROLLER = "crmd.socket"
    TOOLS = "tools.socket"
    REMOTE = "remote port"
    STATE = "state directory"
    SECRETS = "secrets"
    SHADOWS = "shadow copies"


class Deed(Enum):
    """Something that can be done at a door, in the words of the page."""

    ASK_STATUS = "see the node's view, links and processes"
    STOP_NODE = "stop the node"
    RELOAD = "have it take changed files"
    BE_DAEMON = "be its controller or executor"
    ASK_AGENTS = "list agents, have their meta-data and validate-all"
    ORDER = "be the controller, order something of resources"
    SEE_CLUSTER = "see the DC, agents' meta-data"
    READ = "read the configuration and the status"
    READ_PRIVATE = "read private attributes of nodes"
    WRITE = "change the configuration"
    SETTLE = "clean up failures, fence, confirm a fencing"
    CHANGE_FILES = "change ha.cf and authkeys on all nodes"
    RUN_COMMANDS = "run a command on any node"
    ACT_FOR = "act for another user"
    HAVE_CARRIED_OUT = "have a command carried out by a process that waits"
    LOG_IN = "log in with password or certificate"
    TOUCH_STATE = "read or change its files"
    TOUCH_SECRETS = "read or change them"
    TOUCH_SHADOWS = "make, read and change them"


_YES, _NO, _LISTS, _OWN = Right.YES, Right.NO, Right.LISTS, Right.OWN

_ROWS: tuple[tuple[Door, Deed, tuple[Right, ...]], ...] = (
    # in the order of Who:           root  daemons hacluster member listed unlisted others remote
    (Door.HEARTBEAT, Deed.ASK_STATUS, (_YES, _YES, _YES, _YES, _YES, _YES, _NO, _NO)),
    (Door.HEARTBEAT, Deed.STOP_NODE, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.HEARTBEAT, Deed.RELOAD, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.HEARTBEAT, Deed.BE_DAEMON, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.EXECUTOR, Deed.ASK_AGENTS, (_YES, _YES, _YES, _YES, _YES, _YES, _NO, _NO)),
    (Door.EXECUTOR, Deed.ORDER, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.CONTROLLER, Deed.SEE_CLUSTER, (_YES, _YES, _YES, _YES, _YES, _YES, _NO, _YES)),
    (Door.CONTROLLER, Deed.READ, (_YES, _YES, _YES, _YES, _LISTS, _NO, _NO, _LISTS)),
    (Door.CONTROLLER, Deed.READ_PRIVATE, (_YES, _YES, _YES, _YES, _LISTS, _NO, _NO, _LISTS)),
    (Door.CONTROLLER, Deed.WRITE, (_YES, _YES, _YES, _YES, _LISTS, _NO, _NO, _LISTS)),
    (Door.CONTROLLER, Deed.SETTLE, (_YES, _YES, _YES, _YES, _LISTS, _NO, _NO, _LISTS)),
    (Door.CONTROLLER, Deed.CHANGE_FILES, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.CONTROLLER, Deed.RUN_COMMANDS, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.CONTROLLER, Deed.ACT_FOR, (_YES, _YES, _YES, _NO, _NO, _NO, _NO, _NO)),
    (Door.TOOLS, Deed.HAVE_CARRIED_OUT, (_OWN, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.REMOTE, Deed.LOG_IN, (_NO, _NO, _NO, _NO, _NO, _NO, _NO, _YES)),
    (Door.STATE, Deed.TOUCH_STATE, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.SECRETS, Deed.TOUCH_SECRETS, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (Door.SHADOWS, Deed.TOUCH_SHADOWS, (_YES, _OWN, _OWN, _OWN, _OWN, _OWN, _OWN, _OWN)),
)

DOOR_OF = {deed: door for door, deed, _ in _ROWS}
"""Where something is done; in the page's order."""
_RIGHTS = {deed: dict(zip(Who, rights, strict=True)) for _, deed, rights in _ROWS}


def right(who: Who, deed: Deed) -> Right:
    """What the table says."""
    return _RIGHTS[deed][who]


def may(who: Who, deed: Deed) -> bool:
    """Whether somebody may do it without asking anything else, such as access lists."""
    return right(who, deed) is Right.YES


def may_enter(who: Who, door: Door) -> bool:
    """Whether there is anything at all that somebody may do there."""
    return any(right(who, deed) is not Right.NO for deed, its_door in DOOR_OF.items() if its_door is door)


def those_who_may(deed: Deed) -> str:
    """Words for a refusal: those for whom no list is needed."""
    names = {
        Who.ROOT: "root",
        Who.DAEMONS: "the daemons' user",
        Who.HACLUSTER: "hacluster",
        Who.MEMBER: "members of haclient",
    }
    return " and ".join(name for who, name in names.items() if may(who, deed))
