load("//tools/bazel:cc.bzl", "RARE", "dunlin_library", "dunlin_program")

OPTIONS = [
    "fleet_options.cpp",
    "options.cpp",
]

dunlin_library(
    name = "load",
    srcs = glob(["*.cpp"], exclude = ["main.cpp"] + OPTIONS),
    linkopts = ["-lpthread"],
    visibility = ["//visibility:public"],
    deps = [
        ":headers",
        ":options",
    ],
)

# Optimizing CLI11 would take as long as compiling the rest.
dunlin_library(
    name = "options",
    srcs = OPTIONS,
    copts = RARE,
    deps = [":headers"],
)

dunlin_library(
    name = "headers",
    hdrs = glob(["*.hpp"]),
    deps = [
        "//base",
        "//broker/access",
        "//broker/api",
        "//broker/api/http",
        "//broker/cli:csv",
        "//broker/cli:user_file",
        "//broker/config",
        "//broker/mqtt",
        "//broker/operate/metrics",
        "//net/http_client",
        "//proto:api",
        "//proto:envelope",
        "//rules:common",  # compiles Boost.JSON
        "//third_party:boost_json",
        "//third_party:cli11",
        "//third_party:openssl",
        "//third_party:protobuf",
    ],
)

dunlin_program(
    name = "dunlin-load",
    srcs = ["main.cpp"],
    visibility = ["//visibility:public"],
    deps = [
        ":load",
    ],
)
