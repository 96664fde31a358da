"""Syntax that both a command table and the lazily imported command need."""

STATUS_OPTIONS = {
    "bynode": "-n",
    "inactive": "-r",
    "ops": "-o",
    "timing": "-t",
    "failcounts": "-f",
    "verbose": "-V",
    "quiet": "-Q",
    "html": "--output-as=html",
    "xml": "--output-as=xml",
    "json": "--output-as=json",
    "simple": "-s",
    "tickets": "-c",
    "noheaders": "-D",
    "detail": "-R",
    "brief": "-b",
    "full": "-ncrft",
    "services": "--include=services",
}
"""Maps the arguments of `status` to crm_mon options."""
SECRET_USAGE = "secret RSC {set PARAM [VALUE]|{store|stash|unstash|delete|show|check} PARAM}"
