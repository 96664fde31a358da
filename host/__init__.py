"""What is done to a machine rather than to the cluster. A library like `manage`, on which it stands.

    placing     our files, units and names on a machine, also beside Pacemaker or crmsh
    joining     how machines become nodes of one cluster, and whether they suit each other
    adopting    taking over a machine's running Pacemaker or Heartbeat, and giving it back
    backups     all that a cluster needs to come back on fresh machines, in one file
    health      what is wrong with a cluster and with the machines that it runs on

`commands` names those that an installation has.
"""
