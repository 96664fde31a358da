"""HTTP: `guard` and `own_login` say who is let in, `application` has the addresses, `pages` makes HTML of answers.

GET is all there is: nothing that is asked here changes anything.
"""
