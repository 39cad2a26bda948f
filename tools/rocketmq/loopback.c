/* LD_PRELOAD shim that keeps the local RocketMQ on $RMQ_HOST, or on 127.0.0.1 without that variable.
 * The proxy's ports and the broker's HA port have no setting for the address that they bind, and a
 * name server of version 5 connects to itself at the address of the machine's first interface.
 * The JVMs run with java.net.preferIPv4Stack. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dlfcn.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

typedef int address_call(int, const struct sockaddr *, socklen_t);

static int call_with_loopback(address_call *next, int fd, const struct sockaddr *addr) {
  if (addr->sa_family == AF_INET6) {
    struct sockaddr_in6 a;
    memcpy(&a, addr, sizeof a);
    a.sin6_addr = in6addr_loopback;
    return next(fd, (struct sockaddr *)&a, sizeof a);
  }
  const char *host = getenv("RMQ_HOST");
  struct sockaddr_in a;
  memcpy(&a, addr, sizeof a);
  a.sin_addr.s_addr = host ? inet_addr(host) : htonl(INADDR_LOOPBACK);
  return next(fd, (struct sockaddr *)&a, sizeof a);
}

static int is_beyond_loopback(const struct sockaddr *addr, socklen_t len) {
  if (addr && addr->sa_family == AF_INET && len >= sizeof(struct sockaddr_in))
    return ntohl(((const struct sockaddr_in *)addr)->sin_addr.s_addr) >> 24 != IN_LOOPBACKNET;
  if (!addr || addr->sa_family != AF_INET6 || len < sizeof(struct sockaddr_in6)) return 0;
  const struct in6_addr *a = &((const struct sockaddr_in6 *)addr)->sin6_addr;
  return IN6_IS_ADDR_V4MAPPED(a) ? a->s6_addr[12] != IN_LOOPBACKNET : !IN6_IS_ADDR_LOOPBACK(a);
}

int bind(int fd, const struct sockaddr *addr, socklen_t len) {
  address_call *next = (address_call *)dlsym(RTLD_NEXT, "bind");
  return is_beyond_loopback(addr, len) ? call_with_loopback(next, fd, addr) : next(fd, addr, len);
}

int connect(int fd, const struct sockaddr *addr, socklen_t len) {
  address_call *next = (address_call *)dlsym(RTLD_NEXT, "connect");
  return is_beyond_loopback(addr, len) ? call_with_loopback(next, fd, addr) : next(fd, addr, len);
}
