load("//tools/bazel:cc.bzl", "RARE", "dunlin_binary")

# It needs a database, so tests/e2e/commands/test_receipts_faults.py runs it.
dunlin_binary(
    name = "random_transitions",
    testonly = True,
    srcs = ["random_transitions.cpp"],
    copts = RARE,
    deps = [
        "//broker/commands",
        "//broker/modes/postgresql/commands",
    ],
)
