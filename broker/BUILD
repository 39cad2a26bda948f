load("//tools/bazel:cc.bzl", "dunlin_binary")

dunlin_binary(
    name = "dunlin",
    srcs = ["main.cpp"],
    linkopts = ["-Wl,--icf=safe"],  # folds identical functions, which saves 3 % of the program
    visibility = ["//visibility:public"],
    deps = [
        "//broker/cli",
        "//broker/node",
        "//third_party:mimalloc",
    ],
)
