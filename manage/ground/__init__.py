"""What all rooms stand on: errors and remedies, options and durations as people write them, files on disk.

It touches files that it is told, and knows nothing of clusters.
"""
