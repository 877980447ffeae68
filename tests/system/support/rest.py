"""HTTP requests to the SQL server and the Connect worker."""

import http.client
import json
from contextlib import closing

from checks import CheckFailed, require


def request(address, path, body=None, timeout=60):
    """Sends a GET, or a POST if there is a body. Requires a 2xx status and returns the response text."""
    method, payload = ("GET", None) if body is None else ("POST", json.dumps(body))
    try:
        with closing(http.client.HTTPConnection(address, timeout=timeout)) as connection:
            connection.request(method, path, payload, {"Content-Type": "application/json"})
            response = connection.getresponse()
            text = response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        raise CheckFailed(f"{method} {path}: {error!r}") from None
    require(200 <= response.status < 300, f"{method} {path}: {response.status} {text}")
    return text
