//! Empty library. The repository's style and layering checks are in `tests/tidy`.
