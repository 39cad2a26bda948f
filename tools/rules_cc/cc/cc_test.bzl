"""Bazel 9 loads the rule from this file."""

load("//cc/private/rules:rules.bzl", _cc_test = "cc_test")

cc_test = _cc_test
