"""Several changes of the configuration as one: tried, looked at, and applied together.

| module | what |
|---|---|
| `draft` | one draft: its steps, and what they make of the configuration that is in force now |
| `store` | the drafts of all users, and the order that applies one |
| `browser_copy` | what a browser keeps of a draft, so that it outlives this process |
| `review`, `views` | what is wrong with a draft, and all of it as plain values |
| `editing` | one object that is changed or made: by a form, by lines or as XML |
| `forms` | the form of an object, and the object that a filled-in form describes |
| `fields` | what can be filled in, what it may hold, and what of it stands in sets of values |
| `resources`, `constraints` | forms of the kinds that need more than sets of values |
| `texts`, `removing` | lines and XML taken in, and objects taken away |
| `masks` | secrets never leave, and come back as what they were |
| `agents` | what agents say about themselves |
| `wizards` | services, addresses and fencing devices from a few answers |

A draft is a `WorkingCopy`, and objects are those of the shell's language: a form makes the same as its line would.
"""
