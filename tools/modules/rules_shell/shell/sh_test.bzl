"""A script as a test, for Bazel 8 and 9."""

load(":sh_binary.bzl", "ATTRIBUTES", "link_script")

sh_test = rule(implementation = link_script, attrs = ATTRIBUTES, test = True)
