"""The pure cores of the membership protocol: failure detection, member selection and agreement on views."""
