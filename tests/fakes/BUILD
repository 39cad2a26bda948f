load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "authority",
    testonly = True,
    hdrs = ["authority.hpp"],
    deps = ["//third_party:openssl"],
)

dunlin_library(
    name = "random",
    testonly = True,
    hdrs = ["random.hpp"],
)

dunlin_library(
    name = "fake_provider",
    testonly = True,
    hdrs = ["fake_provider.hpp"],
    deps = [
        "//broker/api",
        "//broker/api/http",
    ],
)

dunlin_library(
    name = "fake_queue",
    testonly = True,
    hdrs = ["fake_queue.hpp"],
    visibility = ["//tests:__subpackages__"],
    deps = ["//rules/queue:message_queue"],
)

dunlin_library(
    name = "paced_queue",
    testonly = True,
    hdrs = ["paced_queue.hpp"],
    deps = [":fake_queue"],
)

dunlin_library(
    name = "fake_spool",
    testonly = True,
    hdrs = ["fake_spool.hpp"],
    deps = ["//rules:common"],
)

dunlin_library(
    name = "fake_connection",
    testonly = True,
    hdrs = ["fake_connection.hpp"],
    deps = ["//net"],
)

dunlin_library(
    name = "scram_client",
    testonly = True,
    hdrs = ["scram_client.hpp"],
    deps = ["//base"],
)

dunlin_library(
    name = "log_lines",
    testonly = True,
    hdrs = ["log_lines.hpp"],
    deps = [
        "//base",
        "//third_party:gtest",
    ],
)

dunlin_library(
    name = "fake_store",
    testonly = True,
    hdrs = ["fake_store.hpp"],
    deps = [
        "//base",
        "//broker/modes/disk/store",
    ],
)

dunlin_library(
    name = "fake_peer_disk",
    testonly = True,
    hdrs = ["fake_peer_disk.hpp"],
    deps = ["//broker/peers"],
)

dunlin_library(
    name = "http_server",
    testonly = True,
    hdrs = ["http_server.hpp"],
)
