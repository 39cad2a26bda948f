load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "outgoing_fixture",
    testonly = True,
    hdrs = ["outgoing_fixture.hpp"],
    deps = [
        ":packets",
        "//broker/core:outgoing",
        "//tests/fakes:random",
        "//third_party:gtest",
    ],
)

dunlin_library(
    name = "packets",
    testonly = True,
    hdrs = ["packets.hpp"],
    deps = [
        "//broker/mqtt:decode",
        "//broker/mqtt:message",
    ],
)

dunlin_test(
    name = "core_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        ":outgoing_fixture",
        ":packets",
        "//broker/core:alias_table",
        "//broker/core:delayed",
        "//broker/core:filter",
        "//broker/core:incoming",
        "//broker/core:known_messages",
        "//broker/core:long_queue",
        "//broker/core:retained",
        "//broker/core:retained_feeds",
        "//broker/core:ring",
        "//broker/core:session_state",
        "//broker/core:shared_group",
        "//broker/core:shared_text",
        "//broker/core:topic_index",
        "//broker/core:topic_rewrite",
        "//broker/mqtt:properties",
        "//tests/fakes:random",
        "//third_party:absl_hash",
    ],
)
