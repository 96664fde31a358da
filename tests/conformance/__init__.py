"""Comparisons with recorded results of Pacemaker and crmsh, if the recordings are available."""
