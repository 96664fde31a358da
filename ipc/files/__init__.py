"""A node's directories, file permissions and atomic writes."""
