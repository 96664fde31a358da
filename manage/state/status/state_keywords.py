"""The words that are coloured when the status text is shown on a terminal."""

RED, GREEN, YELLOW, BOLD = "31", "32", "33", "1"
COLOURS: dict[str, tuple[str, ...]] = {
    "UNCLEAN": (RED, BOLD), "FAILED": (RED, BOLD), "OFFLINE": (RED, BOLD), "WITHOUT quorum": (RED, BOLD),
    "Online:": (GREEN, BOLD), "Started": (GREEN,), "Promoted": (GREEN, BOLD), "DISABLED": (YELLOW, BOLD),
    "Stopped": (YELLOW,), "standby": (YELLOW,), "maintenance": (YELLOW,), "pending": (YELLOW,),
}  # fmt: skip
"""The ANSI attributes of each word, beginning with its colour."""
KEYWORD = rf"(?<![\w-])({'|'.join(COLOURS)})(?![\w-])"
