"""Everything that the backend asks of Dunlin: publishing to inboxes, presence and deleting users.

The work to do is in the database, so it is retried after an error or a restart.
"""

import contextlib
import json
import os
import threading
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from http.client import HTTPException
from typing import Any

from rooms import column, transaction
from signing import TOKEN_LIFETIME_S

RETRY_S = 2
API_URL, API_KEY, PUSH_URL = (os.environ[name] for name in ("API_URL", "API_KEY", "PUSH_URL"))
has_work = threading.Event()


def post(url: str, body: Any, headers: dict[str, str]) -> bytes:
    headers = {"Content-Type": "application/json", **headers}
    request = urllib.request.Request(url, json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request, timeout=30) as response:
        return bytes(response.read())


def dunlin(path: str, body: Any) -> Any:
    return json.loads(post(f"{API_URL}/api/v1{path}", body, {"Authorization": f"Bearer {API_KEY}"}))


def publish(event: dict[str, Any]) -> None:
    """Copies an event to the inboxes that lack it."""
    number = event["number"]
    with transaction() as db:
        users = column(db, "SELECT user FROM inbox WHERE number = ? AND NOT published", number)
    if not users:  # deleted meanwhile
        return
    message = {"topics": [f"app/in/{user}" for user in users], "qos": 1}
    message["payload"] = json.dumps(event, ensure_ascii=False)
    results = dunlin("/messages/batch", message)["results"]

    # With no_receiver the user has no session, and with dropped its queues are full. In both cases
    # the next phone loads the event with the history.
    statuses = zip(users, (result["status"] for result in results), strict=True)
    done = [user for user, status in statuses if status in ("received", "no_receiver", "dropped")]
    with transaction() as db:
        update = "UPDATE inbox SET published = 1 WHERE user = ? AND number = ?"
        db.executemany(update, [(user, number) for user in done])
    if event["kind"] == "say" and (others := [user for user in done if user != event["sender"]]):
        notify(others, f"{event['sender']} wrote in {event['room']}")


def notify(users: list[str], text: str) -> None:
    """Sends a push notification to each phone of these users that is not connected, once."""
    for present in dunlin("/presence", {"userNames": users})["users"]:
        user = present["userName"]
        with transaction() as db:
            phones = column(db, "SELECT name FROM phone WHERE user = ?", user)
        for phone in phones:
            if f"{phone}@@@{user}" not in present["clientIds"]:
                with errors_logged():
                    post(PUSH_URL, {"user": user, "phone": phone, "text": text}, {})


def purge(user: str) -> None:
    # The user's tokens are still valid, so without the ban a phone would get a new session.
    ban = {"userName": user, "durationS": 2 * TOKEN_LIFETIME_S, "reason": "the account is deleted"}
    dunlin("/bans", ban)
    page = dunlin(f"/users/{user}/purge", {})
    while page["next"]:
        page = dunlin(f"/users/{user}/purge?from={urllib.parse.quote(page['next'])}", {})
    with transaction() as db:
        db.execute("UPDATE user SET state = 'deleted' WHERE name = ?", [user])
    print(f"backend: {user} is deleted, with all sessions")


@contextlib.contextmanager
def errors_logged() -> Iterator[None]:
    try:
        yield
    except urllib.error.HTTPError as error:
        print(f"backend: {error.filename}: {error.code} {error.read().decode().strip()}")
    except (OSError, HTTPException) as error:
        print(f"backend: a request has failed: {error!r}")


def run() -> None:
    query = "SELECT * FROM event WHERE number IN (SELECT number FROM inbox WHERE NOT published)"
    while True:
        has_work.wait(RETRY_S)
        has_work.clear()
        with transaction() as db:
            events = [dict(event) for event in db.execute(f"{query} ORDER BY number")]
            deleted = column(db, "SELECT name FROM user WHERE state = 'deleting'")
        for event in events:
            with errors_logged():
                publish(event)
        for user in deleted:
            with errors_logged():
                purge(user)
