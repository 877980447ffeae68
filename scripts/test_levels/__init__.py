"""The runner of `make test` and `make test-system`.

`levels` assigns the tests to the levels, `external_cases` adds the cases of other projects, `sample` selects what CI
runs, `rust_tests` compiles the Rust tests, `stages` runs commands concurrently, `scratch` holds their temporary files,
and `main` is the command line.
"""
