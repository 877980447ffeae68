"""The runner and the code that all suites share. It uses only the standard library."""
