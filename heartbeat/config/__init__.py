"""ha.cf and authkeys: what they say, how they are edited, and what of a change a running node can take."""
