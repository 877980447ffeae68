"""HTTP requests to the Connect worker, the SQL server and the search server."""

import http.client
import json
from contextlib import closing
from typing import Any

from checks import TIMEOUT_SECONDS, CheckFailed
from forms import parse_json


def request(address: str, method: str, path: str, body: object = None) -> Any:
    """Requires a 2xx status and returns the parsed response."""
    headers = {"Content-Type": "application/json", "Accept": "application/json"}
    try:
        with closing(http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        raise CheckFailed(f"{method} {path}: {error!r}") from None
    if not 200 <= response.status < 300:
        raise CheckFailed(f"{method} {path}: {response.status} {text[:800]}")
    return parse_json(text) if text else None
