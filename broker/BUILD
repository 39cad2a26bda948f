load("//tools/bazel:cc.bzl", "dunlin_program", "linked_first")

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

dunlin_program(
    name = "dunlin",
    srcs = ["main.cpp"] + linked_first([
        "protocol",
        "sessions",
        "foundation",
        "transports",
        "rules",
        "rocketmq",
    ]),
    visibility = ["//visibility:public"],
    deps = [
        "//broker/cli",
        "//broker/node",
        "//third_party:mimalloc",
    ],
)
