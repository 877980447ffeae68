"""Faults in a three-node cluster under transactional load."""
