load("//tools/bazel:cc.bzl", "UNOPTIMIZED", "dunlin_binary")

# It needs a database, so tests/e2e/commands/test_receipts_faults.py runs it.
dunlin_binary(
    name = "random_transitions",
    testonly = True,
    srcs = ["random_transitions.cpp"],
    copts = UNOPTIMIZED,
    deps = [
        "//broker/commands",
        "//broker/modes/postgresql/commands",
    ],
)
