"""Bazel 9 loads the rule from this file."""

load("//cc/private/rules:rules.bzl", _cc_library = "cc_library")

cc_library = _cc_library
