"""Other projects' repositories, which slow tests read and which are never committed."""

import os
from pathlib import Path

from system.support.commands import output_of
from system.support.files import new_directory


def checkout(variable: str, repository: str, revision: str) -> Path:
    """Returns the directory that an environment variable names, or else fetches a revision from GitHub."""
    if given := os.environ.get(variable):
        return Path(given)
    directory = new_directory(variable.lower())
    for command in [["init"], ["fetch", "--depth=1", f"https://github.com/{repository}", revision], ["checkout", "FETCH_HEAD"]]:
        output_of("git", "-C", directory, *command, timeout=600)
    return directory
