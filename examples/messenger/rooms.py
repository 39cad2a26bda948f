"""Users, rooms and their history, in SQLite. Whatever happens in a room is a numbered event."""

import contextlib
import hashlib
import hmac
import os
import re
import sqlite3
from collections.abc import Iterator
from typing import Any

MEMBERS_MAX = 100  # of a room; so one request to Dunlin reaches all of them
HISTORY_MAX = 500  # events that a phone loads
TABLES = """
CREATE TABLE IF NOT EXISTS user (  -- state: active, deleting or deleted
    name TEXT PRIMARY KEY, salt BLOB, hash BLOB, state TEXT DEFAULT 'active');
CREATE TABLE IF NOT EXISTS phone (user TEXT, name TEXT, PRIMARY KEY (user, name));
CREATE TABLE IF NOT EXISTS member (room TEXT, user TEXT, PRIMARY KEY (room, user));
CREATE TABLE IF NOT EXISTS event (  -- kind: say, add, remove or refused
    number INTEGER PRIMARY KEY AUTOINCREMENT, sender TEXT, id TEXT, room TEXT, kind TEXT, text TEXT,
    UNIQUE (sender, id));
CREATE TABLE IF NOT EXISTS inbox (
    user TEXT, number INTEGER, published INTEGER DEFAULT 0, PRIMARY KEY (user, number));
CREATE INDEX IF NOT EXISTS unpublished ON inbox (number) WHERE NOT published;
"""
Database = sqlite3.Connection


@contextlib.contextmanager
def transaction() -> Iterator[Database]:
    with contextlib.closing(sqlite3.connect(os.environ["DATABASE_FILE"], timeout=30)) as db, db:
        db.row_factory = sqlite3.Row
        db.execute("BEGIN IMMEDIATE")
        yield db


def column(db: Database, query: str, *values: Any) -> list[Any]:
    return [row[0] for row in db.execute(query, values)]


def is_name(text: Any) -> bool:
    """Whether it is safe as a topic level, in a client ID and in a URL."""
    return isinstance(text, str) and bool(re.fullmatch(r"[a-z0-9_-]{1,32}", text))


def is_active(db: Database, user: str) -> bool:
    return column(db, "SELECT state FROM user WHERE name = ?", user) == ["active"]


def sign_in(db: Database, user: str, password: str, phone: str) -> bool:
    """The first sign-in creates the account. The name of a deleted user is never used again."""
    known = db.execute("SELECT salt, hash FROM user WHERE name = ?", [user]).fetchone()
    salt = known["salt"] if known else os.urandom(16)
    hashed = hashlib.scrypt(password.encode(), salt=salt, n=2**14, r=8, p=1)
    if not known:
        db.execute("INSERT INTO user (name, salt, hash) VALUES (?, ?, ?)", [user, salt, hashed])
    elif not is_active(db, user) or not hmac.compare_digest(known["hash"], hashed):
        return False
    db.execute("INSERT OR IGNORE INTO phone VALUES (?, ?)", [user, phone])
    return True


def members_of(db: Database, room: str) -> list[str]:
    return column(db, "SELECT user FROM member WHERE room = ?", room)


def refusal(db: Database, sender: str, room: str, kind: str, text: str) -> str | None:
    members = members_of(db, room)
    creates_room = not members and kind == "add" and text == sender
    if sender not in members and not creates_room:
        return "you are not in this room"
    if kind == "add" and (text in members or not is_active(db, text)):
        return f"{text} is unknown, or already in this room"
    if kind == "add" and len(members) >= MEMBERS_MAX:
        return f"a room has at most {MEMBERS_MAX} members"
    if kind == "remove" and text not in members:
        return f"{text} is not in this room"
    return None


def apply(db: Database, sender: str, request_id: str, room: str, kind: str, text: str) -> None:
    """Carries out a phone's request, and puts its event into the inboxes of the room's members."""
    is_duplicate = column(db, "SELECT 1 FROM event WHERE sender = ? AND id = ?", sender, request_id)
    if is_duplicate or not is_active(db, sender):
        return
    recipients = members_of(db, room)
    if reason := refusal(db, sender, room, kind, text):
        recipients, kind, text = [sender], "refused", reason
    elif kind == "add":
        db.execute("INSERT INTO member VALUES (?, ?)", [room, text])
        recipients.append(text)
    elif kind == "remove":
        db.execute("DELETE FROM member WHERE room = ? AND user = ?", [room, text])

    event = [sender, request_id, room, kind, text]
    number = db.execute("INSERT INTO event VALUES (NULL, ?, ?, ?, ?, ?)", event).lastrowid
    db.executemany("INSERT INTO inbox VALUES (?, ?, 0)", [(user, number) for user in recipients])


def history(db: Database, user: str) -> list[dict[str, Any]]:
    query = "SELECT event.* FROM inbox NATURAL JOIN event WHERE user = ? ORDER BY number DESC"
    return [dict(event) for event in db.execute(f"{query} LIMIT {HISTORY_MAX}", [user])]


def delete_user(db: Database, user: str) -> None:
    """Deletes what the backend has. delivery.py then deletes what Dunlin has."""
    for room in column(db, "SELECT room FROM member WHERE user = ?", user):
        apply(db, user, os.urandom(16).hex(), room, "remove", user)
    written = "SELECT number FROM event WHERE sender = :user AND kind IN ('say', 'refused')"
    for statement in (
        f"DELETE FROM inbox WHERE user = :user OR number IN ({written})",
        f"DELETE FROM event WHERE number IN ({written})",
        "DELETE FROM phone WHERE user = :user",
        "UPDATE user SET state = 'deleting', hash = NULL WHERE name = :user",
    ):
        db.execute(statement, {"user": user})
