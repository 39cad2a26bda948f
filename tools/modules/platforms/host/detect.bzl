"""A repository whose cpu.bzl names this machine's architecture."""

def _detect_host(ctx):
    ctx.file("BUILD")
    ctx.file("cpu.bzl", "CPU = %r\n" % {"amd64": "x86_64"}.get(ctx.os.arch, ctx.os.arch))

detect_host = repository_rule(implementation = _detect_host)
