exports_files(
    [
        "reference/limitations.md",
        "security/access-control.md",
    ],
    visibility = ["//tests:__subpackages__"],
)
