"""The platform that Bazel runs on."""

load("@detected_host//:cpu.bzl", "CPU")

HOST_CONSTRAINTS = ["@platforms//cpu:" + CPU, "@platforms//os:linux"]
