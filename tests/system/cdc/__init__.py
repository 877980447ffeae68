"""The CDC model test. See README.md."""
