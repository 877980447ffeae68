"""Black-box tests of the `tidemill` binary. See README.md."""
