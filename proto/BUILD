load("//tools/bazel:cc.bzl", "RARE")
load("//tools/bazel:cc_proto.bzl", "cc_proto")

package(default_visibility = ["//visibility:private"])

# The fuzzer of the configuration reads the names of its keys.
exports_files(
    ["config.proto"],
    visibility = ["//tests:__subpackages__"],
)

# RocketMQ 5's gRPC protocol, as far as rules speak it.
cc_proto(
    name = "rocketmq",
    src = "rocketmq.proto",
    grpc = True,
    visibility = [
        "//rules:__subpackages__",
        "//tests:__subpackages__",
    ],
)

# The schema of dunlin.yaml.
cc_proto(
    name = "config",
    src = "config.proto",
    copts = RARE,
    visibility = [
        "//broker:__subpackages__",
        "//rules:__subpackages__",
        "//storage:__subpackages__",
        "//tests:__subpackages__",
    ],
)

# What an outbound rule with `format: envelope` sends; backends decode it.
cc_proto(
    name = "envelope",
    src = "envelope.proto",
)

# Users and credentials of devices that change while the node runs.
cc_proto(
    name = "catalog",
    src = "catalog.proto",
    visibility = [
        "//broker:__subpackages__",
        "//tests:__subpackages__",
    ],
)

# The stored form of commands.
cc_proto(
    name = "command",
    src = "command.proto",
    visibility = [
        "//broker:__subpackages__",
        "//tests:__subpackages__",
    ],
)

# What the HTTP API takes and answers.
cc_proto(
    name = "api",
    src = "api.proto",
    visibility = [
        "//broker:__subpackages__",
        "//load:__pkg__",
        "//tests:__subpackages__",
    ],
)

# What the OpenAPI of the replaced product answers.
cc_proto(
    name = "product",
    src = "product.proto",
    copts = RARE,
    visibility = [
        "//broker:__subpackages__",
        "//tests:__subpackages__",
    ],
)

# What the nodes of a cluster say to each other.
cc_proto(
    name = "cluster",
    src = "cluster.proto",
    visibility = [
        "//broker:__subpackages__",
        "//cluster:__subpackages__",
        "//tests:__subpackages__",
    ],
)

# The schemas of the HTTP API with their comments, as the bytes of an array. The comments become the descriptions of its OpenAPI document.
genrule(
    name = "commented_gen",
    srcs = [
        "api.proto",
        "catalog.proto",
        "config.proto",
    ],
    outs = ["commented.inc"],
    cmd = "protoc -I. --include_source_info -o $@.set $(SRCS) && od -An -v -tu1 $@.set | sed 's/[0-9]\\+/&,/g' > $@ && rm $@.set",
)

cc_library(
    name = "commented",
    textual_hdrs = ["commented.inc"],
    visibility = [
        "//broker/api:__pkg__",
        "//broker/config:__pkg__",
    ],
)
