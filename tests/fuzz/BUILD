load("//tools/bazel:cc.bzl", "UNOPTIMIZED", "dunlin_binary", "dunlin_fuzz", "dunlin_library")

package(default_visibility = ["//visibility:private"])

config_setting(
    name = "libfuzzer",
    define_values = {"fuzzer": "libfuzzer"},
)

dunlin_library(
    name = "driver",
    testonly = True,
    srcs = select({
        ":libfuzzer": [],
        "//conditions:default": ["driver.cpp"],
    }),
    precompiled = False,
)

dunlin_library(
    name = "require",
    testonly = True,
    hdrs = ["require.hpp"],
)

dunlin_library(
    name = "connection_program",
    testonly = True,
    hdrs = ["connection_program.hpp"],
)

# One source, one target for each version: decode_v5_fuzz has the corpus corpus/decode_v5.
[dunlin_fuzz(
    name = "decode_" + version + "_fuzz",
    srcs = ["decode_fuzz.cpp"],
    local_defines = ["DUNLIN_FUZZ_VERSION=" + version],
    deps = [
        ":require",
        "//broker/mqtt",
    ],
) for version in [
    "v31",
    "v311",
    "v5",
]]

dunlin_fuzz(
    name = "topic_fuzz",
    runs = 250000,
    deps = [
        ":require",
        "//broker/mqtt",
    ],
)

dunlin_fuzz(
    name = "scram_fuzz",
    deps = [
        ":require",
        "//base",
        "//broker/access",
    ],
)

dunlin_fuzz(
    name = "token_fuzz",
    runs = 40000,
    deps = [
        ":require",
        "//broker/access",
    ],
)

dunlin_fuzz(
    name = "jwt_fuzz",
    runs = 40000,
    deps = [
        ":require",
        "//broker/access",
    ],
)

dunlin_fuzz(
    name = "user_file_fuzz",
    runs = 8000,
    deps = [
        ":require",
        "//broker/cli",
    ],
)

dunlin_fuzz(
    name = "request_fuzz",
    runs = 8000,
    deps = [
        ":require",
        "//base",
        "//broker/api",
        "//broker/product",
        "//third_party:protobuf",
    ],
)

dunlin_fuzz(
    name = "record_file_fuzz",
    runs = 10000,
    deps = [
        ":require",
        "//storage",
        "//tests/unit/rules:temp_dir",
    ],
)

dunlin_fuzz(
    name = "catalog_fuzz",
    runs = 200,
    deps = [
        ":require",
        "//broker/access/catalog",
        "//tests/unit/rules:temp_dir",
    ],
)

dunlin_fuzz(
    name = "cluster_fuzz",
    runs = 10000,
    deps = [
        ":require",
        "//broker/core",
        "//broker/routing",
        "//cluster",
        "//proto:cluster",
        "//third_party:protobuf",
    ],
)

dunlin_fuzz(
    name = "config_fuzz",
    runs = 1500,
    deps = [
        ":require",
        "//broker/config",
    ],
)

dunlin_library(
    name = "connection_features",
    testonly = True,
    hdrs = ["connection_features.hpp"],
    deps = [
        "//broker/access",
        "//broker/core",
        "//broker/operate",
        "//tests/sim:world",
    ],
)

dunlin_fuzz(
    name = "connection_fuzz",
    runs = 100,
    deps = [
        ":connection_features",
        ":connection_program",
        ":require",
        "//broker/mqtt",
        "//tests/fakes:scram_client",
        "//tests/sim:world",
    ],
)

dunlin_fuzz(
    name = "amqp_fuzz",
    runs = 10000,
    deps = [
        ":require",
        "//broker/product/amqp",
    ],
)

dunlin_fuzz(
    name = "proxy_fuzz",
    runs = 250000,
    deps = [
        ":require",
        "//net",
    ],
)

dunlin_fuzz(
    name = "websocket_fuzz",
    runs = 10000,
    deps = [
        ":require",
        "//net",
    ],
)

dunlin_fuzz(
    name = "backend_fuzz",
    runs = 40000,
    deps = [
        ":require",
        "//broker/mqtt",
        "//rules:common",
        "//rules/rocketmq",
    ],
)

dunlin_fuzz(
    name = "condition_fuzz",
    runs = 40000,
    deps = [
        ":require",
        "//base",
        "//rules:common",
    ],
)

dunlin_fuzz(
    name = "remoting_fuzz",
    runs = 20000,
    deps = [
        ":require",
        "//rules/remoting",
    ],
)

dunlin_fuzz(
    name = "identity_fuzz",
    deps = [
        ":require",
        "//broker/access",
        "//broker/access/catalog",
        "//broker/guard",
    ],
)

dunlin_library(
    name = "record_kind",
    testonly = True,
    hdrs = ["record_kind.hpp"],
    deps = [
        "//broker/guard",
        "//broker/modes/postgresql/inbox",
        "//broker/peers",
        "//broker/modes/disk/store",
        "//rules:common",
        "//rules/queue",
    ],
)

dunlin_fuzz(
    name = "record_fuzz",
    deps = [
        ":record_kind",
        ":require",
    ],
)

dunlin_binary(
    name = "corpus_writer",
    testonly = True,
    srcs = [
        "amqp_seeds.hpp",
        "cluster_seeds.hpp",
        "config_seeds.hpp",
        "corpus_writer.cpp",
        "record_seeds.hpp",
        "text_seeds.hpp",
    ],
    copts = UNOPTIMIZED,
    deps = [
        ":connection_program",
        ":record_kind",
        "//broker/product/amqp",
        "//broker/core",
        "//cluster",
        "//proto:cluster",
        "//tests/unit/broker/mqtt:samples",
    ],
)
