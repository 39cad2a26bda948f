load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = ["//visibility:public"])

# For the configuration check, which does not need the client.
dunlin_library(
    name = "name_server",
    hdrs = ["name_server.hpp"],
    deps = [
        "//base",
        "//proto:config",
    ],
)

dunlin_library(
    name = "remoting",
    srcs = glob(["*.cpp"]),
    hdrs = glob(
        ["*.hpp"],
        exclude = ["name_server.hpp"],
    ),
    deps = [
        ":name_server",
        "//base",
        "//net/http_client",
        "//proto:config",
        "//rules:common",
        "//rules/connector",
        "//rules/queue:message_queue",
        "//rules/rocketmq",
        "//third_party:boost_json",
        "//third_party:openssl",
    ],
)
