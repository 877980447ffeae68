"""Postgres drivers and tools, the protocol, tables that SQL owns, and `tidemill load`."""
