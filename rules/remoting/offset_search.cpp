#include "rules/remoting/offset_search.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "rules/remoting/messages.hpp"
#include "rules/remoting/offset_reset.hpp"

namespace dunlin::rules::remoting {
namespace {

class offset_searcher : public std::enable_shared_from_this<offset_searcher> {
 public:
  offset_searcher(client& c, offset_query query, client::on_response done)
      : client_(c), query_(std::move(query)), done_(std::move(done)) {}

  // Among the messages of one millisecond the broker may find any, so this asks for the one before.
  void ask_broker() {
    client_.call(query_.about,
                 query_.ask.offset_at(query_.queue, std::max<int64_t>(0, query_.time_ms - 1)),
                 [self = shared_from_this()](queue_result r, frame response) {
                   if (r.code == response_code::no_permission) return self->pull(0);
                   self->done_(std::move(r), std::move(response));
                 });
  }

 private:
  void pull(int64_t offset) {
    client_.call(query_.about, query_.ask.pull(query_.queue, offset, 1, {}),
                 [self = shared_from_this(), offset](queue_result r, frame response) {
                   if (r.what != outcome::ok) return self->done_(std::move(r), {});
                   self->narrow(offset, std::move(response));
                 });
  }

  void narrow(int64_t offset, frame response) {
    if (const auto reset = reset_in_pull(response)) return finish(*reset, std::move(response));
    const auto end = response.number("maxOffset"), next = response.number("nextBeginOffset");
    const auto found = parse_pulled(response.body);
    if (!end || !next || !found) return done_(malformed_response(query_.about.server), {});
    high_ = std::min(high_, *end);
    if (found->empty())  // retention has deleted it, or the queue ends here
      low_ = std::max(low_, *next);
    else if (found->front().stored_ms < query_.time_ms)
      low_ = offset + 1;
    else
      high_ = offset;
    if (low_ >= high_) return finish(high_, {});
    if (low_ <= offset && offset < high_) return done_(malformed_response(query_.about.server), {});
    // Usually all messages are older, so the last one comes second. That spares reads of cold data.
    pull(offset == 0 ? high_ - 1 : low_ + (high_ - low_) / 2);
  }

  void finish(int64_t offset, frame response) {
    response.fields["offset"] = std::to_string(offset);
    done_({}, std::move(response));
  }

  client& client_;
  const offset_query query_;
  const client::on_response done_;
  int64_t low_ = 0, high_ = INT64_MAX;  // the result is one of these, or between them
};

}  // namespace

void search_offset(client& c, offset_query query, client::on_response done) {
  std::make_shared<offset_searcher>(c, std::move(query), std::move(done))->ask_broker();
}

}  // namespace dunlin::rules::remoting
