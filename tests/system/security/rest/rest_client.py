"""Sends HTTP and WebSocket requests, and fails if a response contains a secret."""

import base64
import json
from urllib.parse import urlencode

from system.support.certificates import CANARY
from system.support.checks import require
from system.support.identity_provider import identity_provider
from system.support.rest import RestClient, basic_authorization

# Every password contains the canary. The encoded passwords and the token signatures are added when they are used.
_secrets = {CANARY}


def password(user):
    return f"{user}-{CANARY}"


def basic(user, secret=None):
    authorization = basic_authorization(user, secret or password(user))
    _secrets.add(authorization.removeprefix("Basic "))
    return authorization


def bearer(user, **claims):
    token = identity_provider().token(sub=user, **claims)
    _secrets.add(token.rsplit(".", 1)[1] or token)
    return f"Bearer {token}"


def require_no_secret(text, origin):
    for secret in _secrets.copy():
        position = text.find(secret)
        require(position < 0, f"{origin} contains a secret: {text[max(position - 200, 0) : position + 100]}")


class Client(RestClient):
    """Sends each request with the credentials of its caller."""

    def request(self, authorization, method, path, body=None, headers=None):
        credentials = {"Authorization": authorization} if authorization else {}
        response = self.send(method, path, body, credentials | (headers or {}))
        require_no_secret(f"{response.headers}{response.text}", f"the response to {method} {path}")
        return response

    def web_socket(self, authorization, path, body):
        headers = {
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Key": base64.b64encode(bytes(16)).decode(),
        }
        return self.request(authorization, "GET", f"{path}?{urlencode({'request': json.dumps(body)})}", headers=headers)

    def statement(self, authorization, text, path="/ksql"):
        return self.request(authorization, "POST", path, {"ksql": text})
