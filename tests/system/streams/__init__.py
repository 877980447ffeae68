"""The example crates of tidemill-streams, on two instances."""
