load("//tools/bazel:cc.bzl", "dunlin_library")

# The files of ../sql/ as texts in the program, in the order of their names.
genrule(
    name = "sql_texts",
    srcs = ["//broker/modes/postgresql/sql"],
    outs = ["sql_files.cpp"],
    cmd = """{
      echo '#include "broker/modes/postgresql/client/schema.hpp"'
      echo 'namespace dunlin::postgresql {'
      echo 'std::span<const sql_file> sql_files() {'
      echo 'static constexpr sql_file all[] = {'
      for f in $(SRCS); do printf '{"%s", R"~~~~(' $$(basename $$f); cat $$f; echo ')~~~~"},'; done
      echo '}; return all; } }'
    } > $@""",
)

dunlin_library(
    name = "client",
    srcs = glob(["*.cpp"]) + ["sql_files.cpp"],
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//third_party:absl_status",
        "//third_party:libpq",
        "//third_party:openssl",
    ],
)
