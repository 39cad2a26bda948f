"""The configuration, the API and the command line accept a time with an offset or a space."""

import json
from datetime import UTC, datetime, timedelta, timezone

import pytest
from kit.node import wait_until
from kit.operator import dunlin
from kit.permissions import ADMIN, CONFIG, KEY, call
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
DAY_MS = 86_400_000


def spellings(ms):
    utc = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=ms)
    east, west = (utc.astimezone(timezone(timedelta(hours=h))) for h in (8, -3.5))
    return [east.isoformat(), str(east), west.isoformat(), str(utc.replace(tzinfo=None))]


def test_all_spellings_of_a_time_mean_the_same(deploy):
    future = 100_000 * DAY_MS
    bans = [{"client_id": f"c{i}", "until": t} for i, t in enumerate(spellings(future))]
    near, far = deploy.pair(CONFIG | {"access": {"anonymous": True}, "guard": {"bans": bans}})
    near.api.key = far.api.key = ADMIN
    assert [b["untilMs"] for b in call(far, "GET", "/bans")["bans"]] == [future] * len(bans)

    def from_api(option, text):
        query = f"{option}Ms=" + text.replace(" ", "%20")  # the + stays unencoded
        return call(far, "GET", "/clients/ann/events?" + query)["events"]

    def from_command(option, text):
        code, out, error = dunlin(far, "clients", "events", "ann", f"--{option}", text, "--json")
        assert code == 0, error
        return json.loads(out)["events"]

    ann = Wire.open(near.port, "ann")
    wait_until(lambda: from_api("since", "0"), what="the event of the connection")
    (event,) = from_api("since", "0")
    for text in spellings(event["atMs"]):
        for events in (from_api, from_command):
            assert events("since", text) == events("until", text) == [event], text
    for events in (from_api, from_command):
        assert events("since", spellings(event["atMs"] + 1)[0]) == []
        assert events("until", spellings(event["atMs"] - 1)[0]) == []
    ann.ping()

    tomorrow = event["atMs"] // 1000 * 1000 + DAY_MS
    token = {"key": KEY, "filters": ["prod/a"], "subscribe": True}
    for path, body in (("/bans", {"clientId": "c"}), ("/tokens", token)):
        for text in spellings(tomorrow):
            assert call(far, "POST", path, body | {"untilMs": text})["untilMs"] == tomorrow
        for wrong in ("2200-02-30 12:00", "1970-01-01"):
            assert far.api.call("POST", "/api/v1" + path, body | {"untilMs": wrong})[0] == 400
