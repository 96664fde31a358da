"""The names that Pacemaker's crm_mon uses for agent exit codes and operation statuses."""

from lrmd.exit_code_names import STATUS_WORDS

OCF_TEXTS = {
    0: "OK",
    1: "Error occurred",
    2: "Invalid parameter",
    3: "Unimplemented",
    4: "Insufficient privileges",
    5: "Not installed",
    6: "Not configured",
    7: "Not running",
    8: "Promoted",
    9: "Failed in promoted role",
    190: "Service is active but might fail soon",
    191: "Service is promoted but might fail soon",
    193: "No exit status available",
}

STATUS_TEXTS = STATUS_WORDS | {0: "Done", 9: "Internal communication failure"}


def rc_text(rc: int) -> str:
    """Return the description of an OCF exit code."""
    return OCF_TEXTS.get(rc, "Unknown exit status")


def status_text(status: int) -> str:
    """Return the description of an operation's execution status."""
    return STATUS_TEXTS.get(status, "UNKNOWN!")
