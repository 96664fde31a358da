"""Computes, applies and serialises patches between CIB versions, in Pacemaker's formats."""
