"""Skips a test whose tools are not installed, or fails it with E2E_STRICT=1."""

import os

import pytest


def missing(what):
    if os.environ.get("E2E_STRICT") == "1":
        pytest.fail(what)
    pytest.skip(what)
