"""`dunlin users import` with files as people, Windows and spreadsheets save them."""

import csv
import hashlib
import io
import json
import re

import pytest
from kit.identities import ADMIN, BASE, run
from kit.operator import dunlin
from kit.outside_logins import log_in

pytestmark = pytest.mark.dunlin
CONFIG = BASE
HEADER = ["name", "password", "role", "topics", "any_client_id"]
ROWS = [
    ["zoë", "pässword", "reader", "", "false"],
    ["meter 7", "a,b;c", "default", "", "false"],
    ["007", "0042", "reader", "", "false"],
    ["gate", 'say "hi"', "", '[{"filter": "a/#"}]', "true"],
]


def table(header=HEADER, rows=ROWS, lineterminator="\n", **dialect):
    out = io.StringIO()
    csv.writer(out, lineterminator=lineterminator, **dialect).writerows([header, *rows])
    return out.getvalue()


def json_lines(end="\n", ensure_ascii=False):
    users = [{key: value for key, value in zip(HEADER, row) if value} for row in ROWS]
    users[-1] |= {"topics": json.loads(users[-1]["topics"]), "any_client_id": True}
    return "".join(json.dumps(user, ensure_ascii=ensure_ascii) + end for user in users)


SPACED = """name, password, role, topics, any_client_id
zoë, pässword, reader,, false
meter 7, "a,b;c", default, , false
007,0042,reader,,false
gate, say "hi", , "[{""filter"": ""a/#""}]", true
"""
SAME_USERS = {
    "spaces after commas": SPACED,
    "spaces and quoted titles": SPACED.replace("name, password", '"name", "password"'),
    "bom": table().encode("utf-8-sig"),
    "utf-16 with tabs": table(delimiter="\t", lineterminator="\r\n").encode("utf-16"),
    "semicolons": table(delimiter=";"),
    "separator line": "sep=;\r\n" + table(delimiter=";", lineterminator="\r\n"),
    "cr": table(lineterminator="\r"),
    "no last line end": table().rstrip("\n"),
    "all quoted": table(quoting=csv.QUOTE_ALL),
    "title lines": "Fleet export,,,,\n,,,,\n" + table(),
    "empty rows": table(rows=[ROWS[0], [], [""] * 5, *ROWS[1:], [""] * 5]),
    "empty last column": table([*HEADER, ""], [[*row, ""] for row in ROWS]),
    "other column order": table(HEADER[::-1], [row[::-1] for row in ROWS]),
    "other titles": table([" User Name", "PASSWORD\xa0", "Role", "Topics", "Any Client ID"]),
    "repeated header": table(rows=[*ROWS[:2], HEADER, *ROWS[2:]]),
    "capital booleans": table(rows=[[*row[:4], row[4].upper()] for row in ROWS]),
    "json lines with bom and crlf": json_lines("\r\n\r\n").encode("utf-8-sig"),
    "json lines with cr": json_lines("\r"),
    "json lines with escapes": json_lines(ensure_ascii=True),
}
# The lines of those files that an import skips with a warning.
SKIPPED = {"title lines": [1], "repeated header": [4]}
# The file, and the line and cause of its error. The user "new" is valid where it appears.
FIRST = "name,password,role\nnew,pw,\n"
ERRORS = {
    "windows-1252": ((FIRST + "zoë,pw,\n").encode("cp1252"), "3: the text is not UTF-8"),
    "utf-16 without bom": (FIRST.encode("utf-16-le"), "1: this is not a text file in UTF-8"),
    "further column": ("name,password,Remarks\nnew,pw,ok\n", '1: unknown column "Remarks"'),
    "no name column": ("password,role\npw,reader\n", '1: no header with a column "name"'),
    "space after comma": (FIRST + "ann, pw, reader\n", "3: the password begins or ends with a"),
    "second space": (SPACED + "ann,  pw, reader\n", "6: the password begins or ends with a"),
    "only that space": (SPACED + "ann, pw,reader\n", "6: the password begins or ends with a"),
    "space at the end": (SPACED + "ann, pw , reader\n", "6: the password begins or ends with a"),
    "space in column 1": ("password, name\n pw, new\n", "2: the password begins or ends with a"),
    "rounded number": (FIRST + "8.60123E+14,pw,\n", "3: cell 1 is a number that a spreadsheet"),
    "fraction": (FIRST + "860123456789012.0,pw,\n", "3: cell 1 is a number that a spreadsheet"),
    "separators": (FIRST + '"860,123,456",pw,\n', "3: cell 1 is a number that a spreadsheet"),
    "failed lookup": (FIRST + "ann,#N/A,\n", "3: cell 2 is a spreadsheet error"),
    "json array": ('[{"name": "new", "password": "pw"}]', "1: this is a JSON array"),
    "formula": (FIRST + '"=""007""",pw,\n', "3: cell 1 is a formula"),
    "unquoted comma": (FIRST + "ann,a,b,reader\n", "3: cell 4 has no column title"),
    "open quotation mark": (FIRST + 'ann,"pw,\n', "3: a quotation mark is not closed"),
    "capital role": (FIRST + "ann,pw,READER\n", '3: there is no role "READER"'),
    "empty name": (FIRST + ",pw,\n", "3: the name is empty"),
    "footer": (FIRST + "\nTotal: 1,,\n", "4: no password and no hash"),
    "json after a comment": ("// exported\n" + json_lines(), "1: not a JSON object"),
    "json with crlf": (json_lines("\r\n") + "{\r\n", "5: not a JSON object"),
    "json number": ('{"name": "new", "password": 42}\n', '1: "password" must not be a number'),
    "json false": ('{"name": "new", "password": false}\n', '1: "password" must be a string'),
    "json list": ('{"name": "new", "password": []}\n', '1: "password" must be a string'),
    "json object": ('{"name": "new", "password": {}}\n', '1: "password" must be a string'),
    "json with two names": (
        '{"name": "Ann Lee", "username": "new", "password": "pw"}\n',
        '1: "name" and "username" mean the same',
    ),
    "null of a database": (FIRST + "ann,NULL,\n", "3: the password is a placeholder"),
}


def import_file(node, content, *options):
    file = node.folder / "users"
    file.write_bytes(content if isinstance(content, bytes) else content.encode())
    return dunlin(node, "users", "import", str(file), *options)


@pytest.fixture(scope="module")
def node(broker):
    assert import_file(broker, table())[0] == 0
    assert [log_in(broker, name, password)[1] for name, password, *_ in ROWS[:3]] == [0, 0, 0]
    return broker


@pytest.mark.parametrize("form", SAME_USERS)
def test_another_form_of_the_file_gives_the_same_users(node, form):
    code, out, warnings = import_file(node, SAME_USERS[form])
    assert (code, out) == (0, "0 added, 0 changed, 4 unchanged\n")
    assert warned_lines(warnings) == SKIPPED.get(form, [])


def warned_lines(errors):
    return [int(re.match(r"warning: .*users:(\d+): ", line)[1]) for line in errors.splitlines()]


def test_a_row_that_is_skipped_or_has_no_effect_is_named(make_node):
    users = [{"name": "bob", "password": "pw"}]
    node = make_node({**BASE, "access": {**BASE["access"], "users": users}})
    rows = ["a,s3cret", "b,s3cret", "username,password,any_client_id", "c,pw", "user,password"]
    rows += ["d,pw,true", "bob,new", "Total,2", '"Sum","7"', 'e,"NULL"']
    code, out, warnings = import_file(node, "\n".join(rows))
    assert (code, out) == (0, "5 added, 0 changed, 0 unchanged\n")
    assert sorted(warned_lines(warnings)) == [1, 2, 5, 6, 7, 8] and "s3cret" not in warnings
    run(node, "users", "export", node.folder / "all.csv")
    assert run(node, "users", "import", node.folder / "all.csv").endswith(" 5 unchanged\n")


@pytest.mark.parametrize("form", ERRORS)
def test_an_error_names_its_line_and_cause_and_changes_nothing(node, form):
    content, error = ERRORS[form]
    code, _, errors = import_file(node, content)
    assert code == 2 and f"users:{error}" in errors
    assert log_in(node, "new", "pw")[1] == 0x86


def test_imported_bcrypt_hashes_log_in_after_an_export_and_a_restart(make_node, tmp_path):
    salt_and_digest = "abcdefghijklmnopqrstuum174eFeoTj0DHmtuueFaS3Wde4P7wHG"  # of "pässword"
    hashes = {version: f"${version}$04${salt_and_digest}" for version in ("2a", "2b", "2y")}
    node, exported = make_node(BASE), tmp_path / "exported.csv"
    code, _, errors = import_file(node, f"name,hash\nslow,$2b$15${salt_and_digest}\n")
    assert code == 2 and "users:2: " in errors and "at most 14" in errors
    assert salt_and_digest not in errors

    # As EMQX exports them: the salt is repeated in a column of its own.
    rows = [[name, hashed, hashed[:29], "false"] for name, hashed in hashes.items()]
    emqx = table(["user_id", "password_hash", "salt", "is_superuser"], rows)
    assert import_file(node, emqx)[:2] == (0, "3 added, 0 changed, 0 unchanged\n")
    run(node, "users", "export", exported)
    assert {row[0]: row[2] for row in list(csv.reader(exported.open()))[1:]} == hashes
    node.stop()
    node.start()
    for name, hashed in hashes.items():
        attempts = ("pässword", "password", hashed)
        assert [log_in(node, name, password)[1] for password in attempts] == [0, 0x86, 0x86]


def test_a_quoted_password_keeps_its_space(node):
    assert import_file(node, 'name, password\nspacey, " pw"\n')[0] == 0
    assert [log_in(node, "spacey", password)[1] for password in (" pw", "pw")] == [0, 0x86]


@pytest.mark.parametrize("position, salted", [("prefix", b"saltpw"), ("suffix", b"pwsalt")])
def test_the_hint_for_emqx_leads_to_a_login(node, position, salted):
    emqx = f"user_id,password_hash,salt\n{position},{hashlib.sha256(salted).hexdigest()},salt\n"
    code, _, hint = import_file(node, emqx)
    assert code == 2 and "salt_position" in hint and f"sha256-{position}" in hint
    assert import_file(node, emqx, "--hash-scheme", f"sha256-{position}")[0] == 0
    assert log_in(node, position, "pw")[1] == 0


def test_an_import_that_leaves_a_superuser_in_place_warns(deploy):
    roles = [*BASE["access"]["roles"], {"name": "root", "topics": [{"filter": "#"}]}]
    node = deploy.single({**BASE, "access": {**BASE["access"], "roles": roles}})

    def warned(content, *options):
        code, _, errors = import_file(node, content, *options)
        assert code == 0 and errors.count("is_superuser is false") == errors.count("\n"), errors
        return sorted(warned_lines(errors))

    first = "name,password,is_superuser,role\nboss,pw,true\nann,pw,false,reader\nlamp,pw,false\n"
    second = "name,password,is_superuser\nboss,pw,false\nann,pw,false\nlamp,pw,false\n"
    for _ in range(2):
        assert warned(first, "--superuser-role", "root") == []
    assert warned(second, "--superuser-role", "root", "--dry-run") == [2]
    assert warned(second, "--superuser-role", "root") == [2]
    assert warned(second) == warned(second, "--superuser-role", "reader") == [2, 3]
    assert warned('{"name": "boss", "password": "new", "is_superuser": false}') == [1]
    assert warned("name,password\nboss,pw\n") == []
    assert warned(second, "--role", "default") == warned(second) == []


def permissions(node):
    users = json.loads(node.api.get("/api/v1/users")[1])["users"]
    return {u["name"]: (u["role"], len(u["topics"]), u["anyClientId"]) for u in users}


def test_an_import_keeps_the_permissions_that_it_does_not_give(make_node):
    node = make_node(BASE)
    node.api.key = ADMIN
    import_file(node, table())
    before = permissions(node)
    assert import_file(node, "name,password\nzoë,new\ngate,new\n")[0] == 0
    assert import_file(node, "name,password,role\nzoë,new,\n")[0] == 0
    assert import_file(node, '{"name": "gate", "secret": "x", "topics": [{"filter": "b"}]}')[0] == 0
    node.api.call("POST", "/api/v1/import/users", {"users": [{"name": "gate", "secret": "y"}]})
    assert permissions(node) == before and log_in(node, "zoë", "new")[1] == 0
    import_file(node, "name,password,any_client_id\ngate,y,false\n")
    assert permissions(node)["gate"] == ("", 1, False)
    run(node, "users", "import", node.folder / "users", "--role", "reader")
    assert permissions(node)["gate"] == ("reader", 0, False)

    # The topics of a custom identity are confined only as long as it is one.
    identity = {"name": "eve", "secret": "pw", "signMode": "origin", "topics": [{"filter": "#"}]}
    assert node.api.call("POST", "/api/v1/users", identity)[0] == 201
    import_file(node, "name,password\neve,pw\n")
    assert permissions(node)["eve"] == ("", 0, False)


@pytest.mark.parametrize("file", ["saved.csv", "saved.jsonl"])
def test_importing_an_export_takes_back_later_permissions(make_node, file):
    node = make_node(BASE)
    node.api.key = ADMIN
    own = '"[{""filter"": ""a""}]"'
    import_file(node, f"name,password,topics\nann,pw,\nbob,pw,{own}\n")
    run(node, "users", "export", file)
    import_file(node, f"name,password,topics,any_client_id\nann,pw,{own},\nbob,pw,{own},true\n")
    run(node, "users", "import", file)
    assert permissions(node) == {"ann": ("default", 0, False), "bob": ("", 1, False)}


def test_only_new_users_need_the_default_role(make_node):
    node = make_node({**BASE, "access": {**BASE["access"], "roles": BASE["access"]["roles"][1:]}})
    names = [f"u{n}" for n in range(4001)]  # more than one request
    import_file(node, table(HEADER[:3], [[name, "old", "reader"] for name in names]))
    code, _, errors = import_file(node, table(HEADER[:2], [[n, "new"] for n in [*names, "ann"]]))
    assert code == 1 and 'user "ann" is new, and there is no role "default"' in errors
    assert import_file(node, "name,password\nu0,new\n")[1] == "0 added, 1 changed, 0 unchanged\n"


def test_a_file_has_at_most_a_million_users(node):
    lines = "".join(f"{n:x},p\n" for n in range(1_000_001))
    code, _, errors = import_file(node, "name,password\n" + lines + ",is not read\n")
    assert code == 2 and "users:1000002: the file has more than 1000000 users" in errors
    assert "split it" in errors and "1 error;" in errors


def test_the_audit_log_names_imported_users_and_dry_runs(make_node):
    node = make_node(BASE)
    node.api.key = ADMIN
    import_file(node, table(HEADER[:2], [[name, "pw"] for name in "abcdefghijkl"]))
    (node.folder / "users").write_text("name,password\nann,pw\n")
    run(node, "users", "import", node.folder / "users", "--dry-run")
    assert [e["subject"] for e in json.loads(node.api.get("/api/v1/audit")[1])["changes"]] == [
        "dry run: 1 user: ann",
        "12 users: a, b, c, d, e, f, g, h, i, ..., l",
    ]
