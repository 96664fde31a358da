"""Coverage-guided fuzzing of parsers and network endpoints. See docs/design/testing.md for usage.

- `target` defines fuzz targets and their sandbox.
- `targets/` contains the in-process targets and their assertions.
- `corpus/` has seeds and regression inputs for each target.
- `mutation` provides structure-aware mutations.
- `__main__` runs atheris.

tests/property/test_fuzz_corpus.py replays the corpus without a fuzzer.
"""
