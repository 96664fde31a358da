"""A model of Corosync's rings, process groups and quorum, on which Pacekeeper's real Corosync core runs."""
