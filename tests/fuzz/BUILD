load("//tools/bazel:cc.bzl", "dunlin_binary", "dunlin_fuzz", "dunlin_library")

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
        "//broker/mqtt:decode",
        "//broker/mqtt:encode",
        "//broker/mqtt:properties",
        "//broker/mqtt:wire",
    ],
) for version in [
    "v31",
    "v311",
    "v5",
]]

dunlin_fuzz(
    name = "topic_fuzz",
    deps = [
        ":require",
        "//broker/mqtt:ascii",
        "//broker/mqtt:topic",
    ],
)

dunlin_fuzz(
    name = "scram_fuzz",
    deps = [
        ":require",
        "//base:crypto",
        "//broker/access:scram",
    ],
)

dunlin_fuzz(
    name = "token_fuzz",
    deps = [
        ":require",
        "//broker/access:tokens",
    ],
)

dunlin_fuzz(
    name = "catalog_fuzz",
    deps = [
        ":require",
        "//broker/catalog:accounts",
        "//broker/catalog:sharing",
        "//tests/rules:temp_dir",
    ],
)

dunlin_fuzz(
    name = "cluster_fuzz",
    deps = [
        ":require",
        "//broker/core:forwarded",
        "//broker/core:session_copy",
        "//broker/routing:shard",
        "//cluster:frame",
        "//cluster:membership",
        "//proto:cluster",
        "//third_party:protobuf",
    ],
)

dunlin_fuzz(
    name = "config_fuzz",
    deps = [
        ":require",
        "//broker/config",
        "//broker/config:to_settings",
    ],
)

dunlin_library(
    name = "connection_features",
    testonly = True,
    hdrs = ["connection_features.hpp"],
    deps = [
        "//broker/access:users",
        "//broker/core:topic_rewrite",
        "//broker/operate:traces",
        "//tests/sim:world",
    ],
)

dunlin_fuzz(
    name = "connection_fuzz",
    deps = [
        ":connection_features",
        ":connection_program",
        ":require",
        "//broker/mqtt:wire",
        "//tests/fakes:scram_client",
        "//tests/sim:world",
    ],
)

dunlin_fuzz(
    name = "amqp_fuzz",
    deps = [
        ":require",
        "//broker/amqp:protocol",
    ],
)

dunlin_fuzz(
    name = "proxy_fuzz",
    deps = [
        ":require",
        "//net:proxy_protocol",
    ],
)

dunlin_fuzz(
    name = "websocket_fuzz",
    deps = [
        ":require",
        "//net:websocket",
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
        "text_seeds.hpp",
    ],
    deps = [
        ":connection_program",
        "//broker/amqp:codec",
        "//broker/core:forwarded",
        "//broker/core:session_copy",
        "//cluster:frame",
        "//proto:cluster",
        "//tests/broker/mqtt:samples",
    ],
)
