"""What happened when and why: logs and kept inputs of the policy engine, of this node or of a report.

It only reads, and unpacks reports into a directory that goes with them.
"""
