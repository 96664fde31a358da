"""The people's side: the crm shell and the command line tools.

The library, for shell, tools and programs that are neither. It takes arguments and gives values, or tells what goes on
by a function that it is given; text for people is made last (`text`, `line`). It knows no terminal, no arguments or
environment of a command, and writes to no standard stream (`tests/unit/crmsh/test_library.py`).

    ground          errors, remedies, options, XML of answers, files
    language        configuration lines, the typed objects that they stand for, and their XML
    agents          what agents say of themselves
    configuration   the working copy: change, check, show, commit
    status          what the cluster is doing, computed once, rendered as text, HTML, XML or JSON
    simulation      what it would do
    actions         changes that shell and tools share
    joining         how machines become nodes of one cluster, and whether they suit each other
    backups         all that a cluster needs to come back on fresh machines, in one file
    placing         the names of the tools on a machine that has Pacemaker or crmsh as well
    history, report, wizards

`backend` is where a CIB is read from and written to: the live cluster or a file.

Faces:

    caller          what a command has from whoever calls it: arguments, environment, streams, preferences
    tools           one module for each command line tool
    help            the pages of `crm help` that no table of commands gives
    levels, shell   the commands of `crm`; its prompt and completion
    warm            processes that have the tools in memory
"""
