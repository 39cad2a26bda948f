"""Bazel 9 loads the rule from this file."""

load("//cc/private/rules:rules.bzl", _cc_binary = "cc_binary")

cc_binary = _cc_binary
