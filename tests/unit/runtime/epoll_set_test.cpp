#include "runtime/epoll_set.hpp"

#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <vector>

namespace dunlin::net {
namespace {

struct ready_socket final : pollable {
  ~ready_socket() { ::close(fd); }
  void on_events(uint32_t) override { ++events; }

  const int fd = ::eventfd(1, EFD_CLOEXEC);
  int events = 0;
};

TEST(EpollSet, PollsListenersAndLinksInEveryTurnBesideBusyClients) {
  epoll_set set;
  std::vector<ready_socket> clients(300);
  for (ready_socket& c : clients) set.watch_level(c.fd, c);
  ready_socket listener, link;
  set.watch_level(listener.fd, listener, polling::every_turn);
  set.watch(link.fd, link, polling::every_turn);
  const auto served_in_a_turn = [&] {
    listener.events = link.events = 0;
    ::eventfd_write(link.fd, 1);
    set.wait(0);
    set.dispatch();
    return (listener.events > 0) + (link.events > 0);
  };
  for (int turn = 0; turn < 5; ++turn) EXPECT_EQ(served_in_a_turn(), 2);
  for (const ready_socket& c : clients) EXPECT_GT(c.events, 0);

  set.unwatch(listener.fd, listener, polling::every_turn);
  set.unwatch(link.fd, link, polling::every_turn);
  for (int turn = 0; turn < 5; ++turn) EXPECT_EQ(served_in_a_turn(), 0);
}

}  // namespace
}  // namespace dunlin::net
