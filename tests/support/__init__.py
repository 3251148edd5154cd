"""The harness of the Python tests and benches. tests/README.md lists its modules.

Only `browser` and `minio_server` may import more than the standard library: many scripts run with the system's Python.
"""
