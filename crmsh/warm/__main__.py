"""`python -m crmsh.warm`: start the server of pre-forked tool workers."""

from crmsh.warm.server import main

if __name__ == "__main__":
    main()
