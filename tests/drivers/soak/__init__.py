"""The soak test (`./run soak`): runs real services under random faults and verifies every acknowledged write."""
