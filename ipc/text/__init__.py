"""Text helpers for integers, encodings, XML escaping and error messages."""
