"""No option without effect: for each entry of the catalogue, runs that differ in it alone."""
