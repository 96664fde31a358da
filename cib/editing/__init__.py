"""The individual CIB operations. The entry point, `cib.operations`, applies them atomically."""
