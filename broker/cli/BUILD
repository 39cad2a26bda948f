load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "csv",
    srcs = ["csv.cpp"],
    hdrs = ["csv.hpp"],
    visibility = ["//visibility:public"],
    deps = ["//third_party:absl_status"],
)

dunlin_library(
    name = "user_file",
    srcs = ["text.cpp", "user_file.cpp"],
    hdrs = ["text.hpp", "user_file.hpp"],
    visibility = ["//visibility:public"],
    deps = [
        ":csv",
        "//base",
        "//broker/access",
        "//broker/access/catalog",
        "//broker/api/http",
        "//third_party:absl_time",
    ],
)

dunlin_library(
    name = "cli",
    srcs = glob(["*.cpp"], exclude = ["csv.cpp", "text.cpp", "user_file.cpp"]),
    hdrs = glob(["*.hpp"], exclude = ["csv.hpp", "text.hpp", "user_file.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        ":csv",
        ":user_file",
        "//base",
        "//broker/commands",
        "//broker/access",
        "//broker/api",
        "//broker/access/catalog",
        "//broker/config",
        "//broker/core",
        "//broker/guard",
        "//broker/modes/postgresql/inbox",
        "//broker/mqtt",
        "//broker/mqtt_client",
        "//broker/node",
        "//broker/peers",
        "//broker/modes/postgresql/client",
        "//broker/modes/postgresql/commands",
        "//broker/session",
        "//broker/session/dry_run",
        "//broker/modes/disk/store",
        "//proto:api",
        "//storage",
        "//third_party:absl_time",
        "//third_party:absl_status",
        "//third_party:cli11",
        "//third_party:openssl",
    ],
)
