load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "admin",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/api",
        "//broker/api/http",
        "//broker/config/settings",
        "//broker/guard",
        "//broker/modes/postgresql/client",
        "//broker/modes/postgresql/inbox",
        "//broker/mqtt",
        "//broker/operate",
        "//broker/operate/history",
        "//broker/operate/metrics",
        "//broker/routing",
        "//broker/session",
        "//broker/session/control",
        "//proto:api",
    ],
)
