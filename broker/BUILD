load("//tools/bazel:cc.bzl", "dunlin_binary")

# The services that a node wires together. They are compiled as a part of //broker/node, because each library of their own would
# instantiate the same templates of CAF and Protobuf again.
SERVICES = [
    "backends",
    "database",
    "identity",
    "monitoring",
    "process",
]

[filegroup(
    name = "services" + extension,
    srcs = glob([folder + "/*" + extension for folder in SERVICES]),
    visibility = ["//broker/node:__pkg__"],
) for extension in [
    ".cpp",
    ".hpp",
]]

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
