"""The principals, cases and runner of test_api_matrix.py."""
