load("//tools/bazel:cc.bzl", "UNOPTIMIZED", "dunlin_binary", "dunlin_test")

package(default_visibility = ["//visibility:private"])

dunlin_test(
    name = "inbox_test",
    size = "small",
    srcs = glob(["**/*_test.cpp"]),
    deps = [
        "//broker/modes/postgresql/inbox",
        "//tests/unit/broker/core:packets",
    ],
)

# It needs a database, so tests/e2e/postgresql/test_postgresql_contract.py runs it.
dunlin_binary(
    name = "contract",
    testonly = True,
    srcs = [
        "contract.cpp",
        "random_caller.hpp",
    ],
    copts = UNOPTIMIZED,
    deps = [
        "//base",
        "//broker/modes/postgresql/inbox",
        "//broker/modes/postgresql/client",
        "//tests/fakes:random",
        "//tests/fakes/database",
    ],
)
