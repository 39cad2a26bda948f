load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

[dunlin_test(
    name = name + "_test",
    size = "small",
    deps = ["//broker/peers:" + name],
) for name in [
    "fences",
    "jobs",
    "kept_wills",
    "shared_bans",
]]

dunlin_test(
    name = "disk_backlog_test",
    size = "small",
    deps = [
        "//broker/peers:disk_backlog",
        "//tests/fakes:fake_peer_disk",
    ],
)
