// Any bytes as the stream of an AMQP client that is logged in. What comes out must not depend on
// how the bytes were cut, and the answers must be whole frames.
//   bazel build --config=fuzz //tests/fuzz:amqp_fuzz
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/product/amqp/protocol.hpp"
#include "tests/fuzz/require.hpp"

namespace dunlin::amqp {
namespace {

using fuzz::require;

struct seen {
  std::string out;
  size_t events = 0;
  bool operator==(const seen&) const = default;
};

seen serve(std::string_view bytes, size_t piece) {
  constexpr size_t body_bytes_max = 4096;
  protocol p(body_bytes_max);
  seen s;
  std::string waiting;
  for (; !bytes.empty(); bytes.remove_prefix(std::min(piece, bytes.size()))) {
    waiting += bytes.substr(0, piece);
    for (bool again = true; again;) {
      std::vector<any_event> events;
      const size_t used = p.consume(waiting, s.out, events);
      require(used <= waiting.size(), "it took more than there was");
      waiting.erase(0, used);
      s.events += events.size();
      again = !events.empty() && std::holds_alternative<event::log_in>(events.back());
      if (again) p.logged_in(s.out);
      for (const auto& e : events)
        if (const auto* m = std::get_if<event::publish>(&e))
          require(m->body.size() <= body_bytes_max, "a body over the limit");
    }
  }
  return s;
}

void check(std::string_view bytes) {
  const seen whole = serve(bytes, ~size_t{0});
  require(whole == serve(bytes, 1), "the cut changed it");
  std::string_view left = whole.out;
  while (!left.empty() && left != protocol_header) {
    const auto next = next_frame(left, protocol::frame_bytes_max);
    const auto* f = std::get_if<frame>(&next);
    require(f != nullptr, "an answer is no frame");
    left.remove_prefix(f->size);
  }
}

}  // namespace
}  // namespace dunlin::amqp

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  dunlin::amqp::check({reinterpret_cast<const char*>(data), size});
  return 0;
}
