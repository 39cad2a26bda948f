load("//tools/bazel:cc.bzl", "dunlin_library")

# --config=tsan links this into every program.
dunlin_library(
    name = "tsan",
    srcs = glob(["*.cpp"]),
    precompiled = False,
    visibility = ["//visibility:public"],
    deps = [
        "//third_party:absl_status",
        "//third_party:caf",
    ],
    alwayslink = True,
)
