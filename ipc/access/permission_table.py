"""The table that defines which users may perform which operations on each interface of a node.

docs/design/interfaces.md shows the same table, and tests compare both with a live node.

Clients are never trusted to identify themselves. Socket credentials (`ipc.access.peer_credentials`) classify a client
as ROOT, DAEMONS, MEMBER or OTHER. Finer distinctions require the ACLs, which only the controller has. Only
`crmd.socket` may therefore treat members of haclient differently from each other.
"""

from enum import Enum

GROUP = "haclient"
"""The group whose members may connect to the daemons, as in Pacemaker."""


class ClientCategory(Enum):
    """A category of users with the same permissions.

    The enum values are the column headings of the permissions table in the manual.
    """

    ROOT = "root"
    DAEMONS = "daemons' user"
    """The user that the daemons run as, normally root."""
    HACLUSTER = "hacluster"
    MEMBER = "haclient, ACLs off"
    """A member of the haclient group who has no role while enable-acl is false."""
    LISTED = "haclient with an ACL"
    UNLISTED = "haclient without an ACL"
    OTHER = "others"
    REMOTE = "remote user"
    """A user who has logged in on the remote administration port."""


class Right(Enum):
    """Whether a category of users may perform an operation: yes, no, as far as their ACL permits, or only on their own
    files and processes.
    """

    YES = "yes"
    NO = "no"
    LISTS = "per ACL"
    """Allowed as far as the user's ACL permits."""
    OWN = "own"
    """Allowed only for the user's own files and processes."""


class AccessPoint(Enum):
    """A socket, port or directory through which users can access the cluster."""

    HEARTBEAT = "heartbeat.socket"
    EXECUTOR = "lrmd.socket"
    CONTROLLER = "crmd.socket"
    TOOLS = "tools.socket"
    REMOTE = "remote port"
    STATE = "state directory"
    SECRETS = "secrets"
    SHADOWS = "shadow copies"


class Privilege(Enum):
    """An operation that requires permission. The values are the row labels of the table in the manual."""

    ASK_STATUS = "read the node's membership, link and process status"
    STOP_NODE = "stop the node"
    RELOAD = "reload ha.cf and authkeys"
    BE_DAEMON = "connect as the controller (crmd) or the executor (lrmd)"
    ASK_AGENTS = "list agents, run meta-data and validate-all"
    ORDER = "connect to lrmd as the controller and run resource operations"
    SEE_CLUSTER = "query the DC's name and agent metadata"
    READ = "read the configuration and the status"
    READ_PRIVATE = "read private attributes of nodes"
    WRITE = "change the configuration"
    SETTLE = "clean up failures, fence nodes and confirm that a node is down"
    CHANGE_FILES = "change ha.cf and authkeys on all nodes"
    RUN_COMMANDS = "run a command on any node"
    ACT_FOR = "act on behalf of another user"
    HAVE_CARRIED_OUT = "run a command in the helper process that speeds up the command-line tools"
    LOG_IN = "log in with password or certificate"
    TOUCH_STATE = "read or change state files"
    TOUCH_SECRETS = "read or change secrets"
    TOUCH_SHADOWS = "create, read and change shadow CIBs"


_YES, _NO, _LISTS, _OWN = Right.YES, Right.NO, Right.LISTS, Right.OWN

_ROWS: tuple[tuple[AccessPoint, Privilege, tuple[Right, ...]], ...] = (
    # in the order of Who:           root  daemons hacluster member listed unlisted others remote
    (AccessPoint.HEARTBEAT, Privilege.ASK_STATUS, (_YES, _YES, _YES, _YES, _YES, _YES, _NO, _NO)),
    (AccessPoint.HEARTBEAT, Privilege.STOP_NODE, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.HEARTBEAT, Privilege.RELOAD, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.HEARTBEAT, Privilege.BE_DAEMON, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.EXECUTOR, Privilege.ASK_AGENTS, (_YES, _YES, _YES, _YES, _YES, _YES, _NO, _NO)),
    (AccessPoint.EXECUTOR, Privilege.ORDER, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.CONTROLLER, Privilege.SEE_CLUSTER, (_YES, _YES, _YES, _YES, _YES, _YES, _NO, _YES)),
    (AccessPoint.CONTROLLER, Privilege.READ, (_YES, _YES, _YES, _YES, _LISTS, _NO, _NO, _LISTS)),
    (AccessPoint.CONTROLLER, Privilege.READ_PRIVATE, (_YES, _YES, _YES, _YES, _LISTS, _NO, _NO, _LISTS)),
    (AccessPoint.CONTROLLER, Privilege.WRITE, (_YES, _YES, _YES, _NO, _LISTS, _NO, _NO, _LISTS)),
    (AccessPoint.CONTROLLER, Privilege.SETTLE, (_YES, _YES, _YES, _NO, _LISTS, _NO, _NO, _LISTS)),
    (AccessPoint.CONTROLLER, Privilege.CHANGE_FILES, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.CONTROLLER, Privilege.RUN_COMMANDS, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.CONTROLLER, Privilege.ACT_FOR, (_YES, _YES, _YES, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.TOOLS, Privilege.HAVE_CARRIED_OUT, (_OWN, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.REMOTE, Privilege.LOG_IN, (_NO, _NO, _NO, _NO, _NO, _NO, _NO, _YES)),
    (AccessPoint.STATE, Privilege.TOUCH_STATE, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.SECRETS, Privilege.TOUCH_SECRETS, (_YES, _YES, _NO, _NO, _NO, _NO, _NO, _NO)),
    (AccessPoint.SHADOWS, Privilege.TOUCH_SHADOWS, (_YES, _OWN, _OWN, _OWN, _OWN, _OWN, _OWN, _OWN)),
)

ACCESS_POINT_OF = {privilege: access_point for access_point, privilege, _ in _ROWS}
"""The interface of each operation, in table order."""
_RIGHTS = {privilege: dict(zip(ClientCategory, rights, strict=True)) for _, privilege, rights in _ROWS}


def right(who: ClientCategory, privilege: Privilege) -> Right:
    """Return whether, and on what condition, users of the category `who` may perform the operation `privilege`."""
    return _RIGHTS[privilege][who]


def may(who: ClientCategory, privilege: Privilege) -> bool:
    """Return whether an operation is allowed unconditionally, without consulting ACLs."""
    return right(who, privilege) is Right.YES


def may_enter(who: ClientCategory, access_point: AccessPoint) -> bool:
    """Return whether a client category may perform at least one operation through a socket, port or directory."""
    return any(
        right(who, privilege) is not Right.NO
        for privilege, its_access_point in ACCESS_POINT_OF.items()
        if its_access_point is access_point
    )


def describe_permitted_users(privilege: Privilege) -> str:
    """Describe the users who are unconditionally allowed an operation, for an error message."""
    names = {
        ClientCategory.ROOT: "root",
        ClientCategory.DAEMONS: "the daemons' user",
        ClientCategory.HACLUSTER: "hacluster",
        ClientCategory.MEMBER: "members of haclient",
    }
    return " and ".join(name for who, name in names.items() if may(who, privilege))
