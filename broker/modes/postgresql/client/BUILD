load("//tools/bazel:cc.bzl", "dunlin_library")

# The files of ../sql/ as texts in the program. $(locations) sorts them by name.
genrule(
    name = "sql_texts",
    srcs = [
        "//broker/modes/postgresql/sql:functions",
        "//broker/modes/postgresql/sql:migrations",
        "//broker/modes/postgresql/sql:types",
    ],
    outs = ["sql_files.cpp"],
    cmd = """
    embed() { # function, files...
      echo "std::span<const sql_file> $$1() { static constexpr sql_file all[] = {"
      for f in "$${@:2}"; do printf '{"%s", R"~~~~(' $$(basename $$f); cat $$f; echo ')~~~~"},'; done
      echo '}; return all; }'
    }
    {
      echo '#include "broker/modes/postgresql/client/schema.hpp"'
      echo 'namespace dunlin::postgresql {'
      embed migration_files $(locations //broker/modes/postgresql/sql:migrations)
      embed function_files $(location //broker/modes/postgresql/sql:types) $(locations //broker/modes/postgresql/sql:functions)
      echo '}'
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
