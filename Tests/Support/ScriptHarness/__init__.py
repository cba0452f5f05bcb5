"""Starts, configures, waits for and stops the nodes and plain MariaDB servers of the script-based test suites.

Python suites import this package with Tests/Support in PYTHONPATH. Shell scripts source harness.sh, which calls the commands of __main__.py.
"""
