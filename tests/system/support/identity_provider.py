"""An OAuth token endpoint that issues RS256, ES256 and unsigned JWTs, and publishes its keys as a JWKS."""

import base64
import functools
import json
import threading
import time
from collections.abc import Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from system.support.certificates import CANARY
from system.support.commands import output_of
from system.support.files import new_directory

CLIENT_ID = "admin"
CLIENT_SECRET = f"oauth-{CANARY}"
ISSUER = "https://issuer.invalid"
AUDIENCE = "kafka"
ALGORITHMS = ["RS256", "ES256", "ES512"]
CURVES = {"ES256": "P-256", "ES512": "P-521"}
COORDINATE_BYTES = {"ES256": 32, "ES512": 66}
KEY_OPTIONS = {"RS256": ["RSA"]} | {name: ["EC", "-pkeyopt", f"ec_paramgen_curve:{curve}"] for name, curve in CURVES.items()}


def encode(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def signing_input(header: Mapping[str, object], claims: Mapping[str, object]) -> str:
    return ".".join(encode(json.dumps(part).encode()) for part in (header, claims))


def unsigned_token(lifetime_seconds: int = 600) -> str:
    """Returns a JWT for the client, which Apache Kafka's default validator accepts."""
    now = int(time.time())
    return signing_input({"alg": "none"}, {"sub": CLIENT_ID, "iat": now - 1000, "exp": now + lifetime_seconds}) + "."


class SigningKey:
    def __init__(self, algorithm: str) -> None:
        self.algorithm = algorithm
        self.file = new_directory("jwt") / "key.pem"
        output_of("openssl", "genpkey", "-algorithm", *KEY_OPTIONS[algorithm], "-out", self.file)

    def jwk(self) -> dict[str, str]:
        pem = output_of("openssl", "pkey", "-in", self.file, "-pubout")
        # The DER public key ends with the modulus and the five-byte exponent field, or with both coordinates.
        der = base64.b64decode("".join(pem.splitlines()[1:-1]))
        if self.algorithm == "RS256":
            numbers = {"kty": "RSA", "n": encode(der[-261:-5]), "e": encode(der[-3:])}
        else:
            size = COORDINATE_BYTES[self.algorithm]
            numbers = {"kty": "EC", "crv": CURVES[self.algorithm], "x": encode(der[-2 * size : -size]), "y": encode(der[-size:])}
        return {"kid": self.algorithm, "alg": self.algorithm, "use": "sig", **numbers}

    def sign(self, message: str) -> bytes:
        output = output_of("openssl", "dgst", f"-sha{self.algorithm[2:]}", "-hex", "-sign", self.file, stdin=message)
        signature = bytes.fromhex(output.split()[-1])
        if self.algorithm == "RS256":
            return signature
        # OpenSSL writes a DER sequence of the integers r and s; a JWT has each with the size of a coordinate.
        size = COORDINATE_BYTES[self.algorithm]
        integers = signature[3 if signature[1] == 0x81 else 2 :]
        r_end = 2 + integers[1]
        return b"".join(number[-size:].rjust(size, b"\0") for number in (integers[2:r_end], integers[r_end + 2 :]))


class Handler(BaseHTTPRequestHandler):
    server: IdentityProvider

    def do_GET(self) -> None:
        self.respond(200, self.server.jwks)

    def do_POST(self) -> None:
        self.server.forms.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        credentials = base64.b64decode(self.headers["Authorization"].removeprefix("Basic ")).decode()
        algorithm = self.path.rsplit("/", 1)[1]
        if credentials != f"{CLIENT_ID}:{CLIENT_SECRET}":
            self.respond(401, {"error": "invalid_client", "error_description": credentials})
        elif algorithm == "none":
            self.respond(200, {"access_token": unsigned_token()})
        else:
            self.respond(200, {"access_token": self.server.token(algorithm)})

    def respond(self, status: int, body: Mapping[str, object]) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_arguments: object, **_options: object) -> None:
        pass


class IdentityProvider(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        url = f"http://127.0.0.1:{self.server_port}"
        self.keys = {algorithm: SigningKey(algorithm) for algorithm in ALGORITHMS}
        self.jwks = {"keys": [key.jwk() for key in self.keys.values()]}
        # Java's BigInteger writes a modulus with a leading zero byte.
        modulus = base64.urlsafe_b64decode(self.jwks["keys"][0]["n"] + "==")
        self.jwks["keys"][0]["n"] = encode(b"\0" + modulus)
        self.jwks_url = f"{url}/jwks"
        self.token_urls = {algorithm: f"{url}/token/{algorithm}" for algorithm in [*ALGORITHMS, "none"]}
        # The bodies of the token requests, and the signatures of the issued tokens.
        self.forms: list[str] = []
        self.signatures: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def token(self, algorithm: str = "RS256", key: SigningKey | None = None, **claims: object) -> str:
        """Returns a valid JWT for alice, unless the arguments override a part of it."""
        now = int(time.time())
        header = {"alg": algorithm, "kid": algorithm if algorithm in self.keys else "RS256", "typ": "JWT"}
        defaults = {"sub": "alice", "iss": ISSUER, "aud": AUDIENCE, "iat": now - 7200, "exp": now + 3600}
        message = signing_input(header, defaults | claims)
        if algorithm == "none":
            return f"{message}."
        signature = encode((key or self.keys[algorithm]).sign(message))
        self.signatures.append(signature)
        return f"{message}.{signature}"


@functools.cache
def identity_provider() -> IdentityProvider:
    return IdentityProvider()
