"""Materialized views and the Postgres wire protocol, compared with Postgres."""
