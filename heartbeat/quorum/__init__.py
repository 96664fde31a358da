"""What a view may do (pure): its votes, and what is known of the nodes outside it."""
