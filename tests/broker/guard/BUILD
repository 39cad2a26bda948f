load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "guard_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:log",
        "//broker/guard:address",
        "//broker/guard:address_limits",
        "//broker/guard:ban_file",
        "//broker/guard:ban_list",
        "//broker/guard:bans",
        "//broker/guard:busiest",
        "//broker/guard:client_rate",
        "//broker/guard:failed_logins",
        "//broker/guard:flapping",
        "//broker/guard:kept_memory",
        "//broker/guard:listener_guard",
        "//broker/guard:memory",
        "//broker/guard:overload",
        "//broker/guard:token_bucket",
        "//broker/peers:shared_bans",
        "//tests/fakes:random",
    ],
)
