"""What can be asked of a cluster and done with it: the library of the shell, the tools and the console.

It takes arguments and gives values, or tells what goes on by a function that it is given; text for people is made last
(`text`, `line`). It knows no terminal, no arguments or environment of a command, and writes to no standard stream
(`tests/unit/manage/test_library.py`).

    ground          errors, remedies, options, XML of answers, files
    language        configuration lines, the typed objects that they stand for, and their XML
    agents          what agents say of themselves
    configuration   the working copy: change, check, show, commit
    status          what the cluster is doing, computed once, rendered as text, HTML, XML or JSON
    simulation      what it would do
    actions         changes: to move, to stop, to fence
    history         what it did, from logs and kept inputs
    replication     whether the instances of promotable resources are in sync
    drill           what each loss would lead to
    report          all of that in one file
    wizards         whole services from a few answers
    importing       whole services from the files of another system

`backend` is where a CIB is read from and written to: the live cluster or a file.
"""
