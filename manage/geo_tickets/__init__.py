"""Tickets, the ticket manager booth, and the setup of a geo cluster's sites and arbitrator."""
