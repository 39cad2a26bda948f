"""The tokens that the backend issues to phones, and the signatures of Dunlin's webhook requests."""

import base64
import hmac
import json
import os
import time
from email.message import Message
from pathlib import Path

TOKEN_LIFETIME_S = 3600
SIGNATURE_AGE_MAX_S = 300
KEY_SET = json.loads(Path(__file__).with_name("keys.json").read_text())  # Dunlin reads it too
TOKEN_KEY = base64.urlsafe_b64decode(KEY_SET["keys"][0]["k"] + "==")
WEBHOOK_KEY = base64.b64decode(os.environ["WEBHOOK_SECRET"].removeprefix("whsec_"))


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def sign(text: str) -> str:
    return f"{text}.{base64url(hmac.digest(TOKEN_KEY, text.encode(), 'sha256'))}"


def issue_token(user: str) -> str:
    header = {"alg": "HS256", "typ": "JWT"}
    expiry = int(time.time()) + TOKEN_LIFETIME_S
    claims = {"sub": user, "iss": "messenger", "aud": "messenger", "exp": expiry}
    return sign(".".join(base64url(json.dumps(part).encode()) for part in (header, claims)))


def user_of(token: str) -> str | None:
    """None if the token is forged or has expired."""
    if not hmac.compare_digest(token.encode(), sign(token.rpartition(".")[0]).encode()):
        return None
    claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    return claims["sub"] if time.time() < claims["exp"] else None


def is_from_dunlin(headers: Message, body: bytes) -> bool:
    sent = headers.get("webhook-timestamp", "")
    if not sent.isdecimal() or abs(time.time() - float(sent)) > SIGNATURE_AGE_MAX_S:
        return False
    signed = f"{headers['webhook-id']}.{sent}.".encode() + body
    expected = b"v1," + base64.b64encode(hmac.digest(WEBHOOK_KEY, signed, "sha256"))
    signatures = headers.get("webhook-signature", "").encode().split()
    return any(hmac.compare_digest(signature, expected) for signature in signatures)
