"""Coverage-guided fuzzing of our parsers and doors; docs/design/testing.md says how it is run.

| module | what |
|---|---|
| `target` | what a target is, and its sandbox |
| `targets/` | what is called with an input, in this process, and what has to hold then |
| `corpus/` | a folder for each target: seeds, and the inputs that once showed a fault |
| `mutation` | changes that keep the form of an input, so that it gets past the first check |
| `__main__` | the search, by atheris |

tests/property/test_fuzz_corpus.py replays the corpus, which needs no fuzzer.
"""
