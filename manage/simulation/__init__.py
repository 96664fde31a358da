"""What the cluster would do: a document, what is put into it, and what comes out as text or XML.

It reads and changes documents in memory; the cluster is never touched.
"""
