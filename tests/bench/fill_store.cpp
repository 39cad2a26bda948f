// Makes the store of a node that was busy for long, to measure how it starts:
//
//   fill_store data/sessions 1000000 10   # sessions, messages for each
//   fill_store data/sessions 10000 0 news  # all subscribe to this filter, not to one of their own
//
// The messages of a session lie far apart, as they do when all clients get one now and then.
#include <cstdlib>
#include <future>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "broker/modes/disk/store/disk_store.hpp"
#include "broker/routing/store/records.hpp"

using namespace dunlin;

int main(int argc, char** argv) {
  if (argc != 4 && argc != 5) {
    std::cerr << "fill_store FOLDER SESSIONS MESSAGES [FILTER]\n";
    return 2;
  }
  const size_t sessions = std::strtoull(argv[2], nullptr, 10);
  const size_t messages = std::strtoull(argv[3], nullptr, 10);
  proto::Store how;
  how.set_sync(proto::Store::NEVER);
  auto disk = store::open_on_disk({.path = argv[1], .sync = how});
  if (!disk.ok()) {
    std::cerr << disk.status() << "\n";
    return 1;
  }
  constexpr size_t at_once = 10'000;
  std::vector<uint64_t> queues;
  const auto write = [&](store::request r) {
    std::promise<bool> written;
    (*disk)->write(std::move(r), [&](bool ok) { written.set_value(ok); });
    if (!written.get_future().get()) std::exit(1);
  };
  for (size_t from = 0; from < sessions; from += at_once) {
    store::request r;
    for (size_t i = from; i < std::min(sessions, from + at_once); ++i) {
      if (i % 4 == 0) (*disk)->new_queue();  // of a session that has ended
      queues.push_back((*disk)->new_queue());
      store::head h;
      h.client_id = "device-" + std::to_string(i);
      h.expiry_s = 604'800;
      r.changes.push_back(store::put_head(queues.back(), h));
      r.changes.push_back(store::put_subscription(
          queues.back(), argc == 5 ? argv[4] : "devices/" + std::to_string(i) + "/down",
          {{.qos = 1}}));
    }
    write(std::move(r));
  }
  const std::string payload(64, 'x');
  for (size_t m = 0; m < messages; ++m)
    for (size_t from = 0; from < sessions; from += at_once) {
      store::request r;
      for (size_t i = from; i < std::min(sessions, from + at_once); ++i)
        r.add.push_back({queues[i],
                         {mqtt::message::make({.topic = "devices/" + std::to_string(i) + "/down",
                                               .payload = payload,
                                               .qos = 1}),
                          {},
                          1}});
      write(std::move(r));
    }
  return 0;
}
