"""The leaf that every other package may import: units, frames, Unix sockets, directories and notes.

It knows nothing of clusters and imports nothing of ours; see docs/design/contracts.md for why it exists.

- `units`: the two kinds of number that must not be mixed up, and node names
- `digits`: whether a text is a number
- `markup`: texts in XML
- `frames`: length-prefixed frames over any byte stream, `decoding`: what is in them, or in a file
- `unix`: asyncio Unix sockets with checked peer credentials
- `permissions`: the table of who may do what, `credentials`: who somebody is, `unprivileged_clients`: how much room he
  gets
- `rights`: going on as another user, `refusal`: the answer to who may not
- `blocking`: the same client without asyncio, for tools and agents
- `directories`: where a node keeps its files, `distribution`: what differs between Debian, Fedora and SUSE
- `note`: an event with fields, as cores return it and as a log line shows it
- `counted_notes`: lines that somebody can cause as often as he likes, `system_log`: lines for the journal
- `complaint`: what a fence agent has complained of
- `timers`: named timers, as effects and as events
- `supervision`: what the supervisor and its children tell each other
"""
