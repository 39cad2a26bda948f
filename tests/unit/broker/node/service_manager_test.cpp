#include "broker/node/process/service_manager.hpp"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>

namespace dunlin {
namespace {

// What a socket with this address gets. '@' stands for the zero byte of an abstract address.
std::string told(const std::string& path, std::string_view state) {
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
  sockaddr_un at{};
  at.sun_family = AF_UNIX;
  std::memcpy(at.sun_path, path.data(), path.size());
  if (path[0] == '@') at.sun_path[0] = '\0';
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  EXPECT_EQ(::bind(fd, reinterpret_cast<sockaddr*>(&at), size), 0) << std::strerror(errno);
  ::setenv("NOTIFY_SOCKET", path.c_str(), 1);
  tell_service_manager(state);
  char text[64];
  const ssize_t got = ::recv(fd, text, sizeof text, 0);
  ::close(fd);
  return {text, got < 0 ? 0 : static_cast<size_t>(got)};
}

TEST(ServiceManager, IsToldTheState) {
  // The address of a socket has room for 107 bytes, and the folder of a test may be longer.
  const std::string path = "/tmp/dunlin-notify." + std::to_string(::getpid());
  EXPECT_EQ(told(path, "READY=1"), "READY=1");
  ::unlink(path.c_str());
}

TEST(ServiceManager, MayHaveAnAbstractAddress) {
  EXPECT_EQ(told("@dunlin/" + std::to_string(::getpid()), "STOPPING=1"), "STOPPING=1");
}

TEST(ServiceManager, IsNotNeeded) {
  ::unsetenv("NOTIFY_SOCKET");
  tell_service_manager("READY=1");
}

}  // namespace
}  // namespace dunlin
