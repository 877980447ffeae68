"""The files in deploy/, checked with their own tools and run on loopback addresses."""
