"""The commands for users say what they do, and work for those who need them."""

import pytest

from kit.operator import dunlin
from kit.permissions import ADMIN, CONFIG, KEPT, user

pytestmark = pytest.mark.dunlin
VIEWER = {"name": "viewer", "role": "viewer", "secret": "the-key-of-a-viewer"}


@pytest.fixture
def node(deploy):
    node = deploy.single(CONFIG | {"http": {"keys": [*CONFIG["http"]["keys"], VIEWER]}})
    node.api.key = ADMIN
    return node


def add(node, *more, password="pw"):
    code, _, said = dunlin(node, "users", "add", "eve", *more, given=password)
    assert code == 0, said
    return said


def test_a_viewer_tests_access(node):
    (node.folder / "viewer.key").write_text(VIEWER["secret"])
    add(node, "--role", "backend")
    question = "access", "test", "eve", "any", "publish", "a/b", "--key-file", "viewer.key"
    assert dunlin(node, *question)[::2] == (0, "")


def test_a_new_role_keeps_the_password(node):
    assert add(node, "--password-stdin", "--role", "default") == ""
    assert dunlin(node, "users", "role", "eve", "backend") == (0, "eve  role backend\n", "")
    eve = user(node, "eve")
    assert dunlin(node, "users", "role", "eve", "backend")[0] == 0
    assert dunlin(node, "users", "role", "eve", "")[0] == 1
    assert eve.subscribe("#", 1) == 1
    assert dunlin(node, "users", "role", "nobody", "backend")[0] == 1
    assert "password was replaced" in add(node, "--role", "default")


def test_adding_a_removed_name_says_that_it_deletes_sessions(node):
    add(node, "--password-stdin")
    user(node, "eve", **KEPT).go_offline()
    for password, deletes in (("pw", False), ("another", True)):
        assert dunlin(node, "users", "remove", "eve")[0] == 0
        assert ("were deleted" in add(node, "--password-stdin", password=password)) == deletes
