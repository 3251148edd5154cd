"""The harness of the Python tests and benches. tests/README.md lists its modules.

Many scripts run with the system's Python, so the modules that they use may import only the standard library.
"""
