"""The program behind `tests/run`. It uses only Python's standard library, because it installs everything else."""
