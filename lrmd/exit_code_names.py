"""Display names of OCF exit codes and operation statuses, as in Pacemaker's tools and alerts."""

CODE_WORDS = {
    0: "ok",
    1: "error",
    2: "invalid parameter",
    3: "unimplemented feature",
    4: "insufficient privileges",
    5: "not installed",
    6: "not configured",
    7: "not running",
    8: "promoted",
    9: "promoted (failed)",
    190: "degraded",
    191: "promoted (degraded)",
}

STATUS_WORDS = {
    -1: "pending",
    0: "complete",
    1: "Cancelled",
    2: "Timed Out",
    3: "NOT SUPPORTED",
    4: "Error",
    5: "Hard error",
    6: "Fatal error",
    7: "Not installed",
    8: "Not connected",
    9: "Cannot execute now",
    10: "No fence device",
    11: "CIB secrets unavailable",
}
"""Keyed by the values of `lrmd.messages.OperationStatus`."""
