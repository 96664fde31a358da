"""A model of a pair with the real lease and quorum cores, and with abstract membership, controllers and devices."""
