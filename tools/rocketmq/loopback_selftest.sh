#!/usr/bin/env bash
# Tests loopback.c. In place of the C library's bind() and connect(), a function prints the address, so nothing reaches the network.
set -euo pipefail
unset RMQ_HOST
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/try.c" <<'END'
#define dlsym find_printer
#include "tools/rocketmq/loopback.c"
#include <netdb.h>
#include <stdio.h>

static int print(int fd, const struct sockaddr *addr, socklen_t len) {
  char host[NI_MAXHOST], port[NI_MAXSERV];
  if (getnameinfo(addr, len, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV)) exit(1);
  return printf("%s %s,", host, port);
}
void *find_printer(void *handle, const char *name) { return print; }

int main(int argc, char **argv) {
  struct addrinfo *a;
  if (getaddrinfo(argv[1], "9876", &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &a)) return 1;
  bind(-1, a->ai_addr, a->ai_addrlen);
  connect(-1, a->ai_addr, a->ai_addrlen);
}
END
"${CC:-gcc}" -I. -o "$work/try" "$work/try.c"

expect() { # the address given, the address that bind() and connect() use
  local used
  used=$("$work/try" "$1")
  [ "$used" = "$2 9876,$2 9876," ] || { echo "$1: expected $2, and got $used" && exit 1; }
}
expect 0.0.0.0 127.0.0.1
expect 192.0.2.1 127.0.0.1
RMQ_HOST=127.0.0.2 expect 192.0.2.1 127.0.0.2
RMQ_HOST=127.0.0.2 expect 127.0.0.1 127.0.0.1 # a second broker reaches the first name server
expect :: ::1
expect 2001:db8::1 ::1
expect ::ffff:192.0.2.1 ::1
expect ::ffff:127.0.0.2 ::ffff:127.0.0.2
