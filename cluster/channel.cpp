#include "cluster/channel.hpp"

#include <utility>

#include "cluster/frame.hpp"

namespace dunlin::cluster {

void channel::send(proto::Frame& header, std::string body, std::string* out) {
  header.set_number(++last_);
  header.set_taken(taken_);
  const bool take = header.has_transfer() && header.transfer().step() == proto::Transfer::TAKE;
  kept_frame& f = kept_.emplace_back(kept_frame{last_, 0, 0, take, {}, std::move(body)});
  append_header(header, f.body.size(), f.header);
  if (!header.has_serial()) {  // otherwise the caller has the messages as well, and repeats them
    for (const uint32_t n : header.messages().count()) f.messages += n;
    f.retained = header.messages().copies() ? f.messages : header.messages().retained();
  }
  if (out) out->append(f.header).append(f.body);
  kept_bytes_ += f.size();
  kept_messages_ += f.messages;
  kept_retained_ += f.retained;
}

bool channel::take(const proto::Frame& header) {
  confirm(header.taken());
  if (!header.has_number()) return true;
  if (header.number() <= taken_) return false;
  taken_ = header.number();
  return true;
}

void channel::confirm(uint64_t number) {
  while (!kept_.empty() && kept_.front().number <= number) {
    kept_bytes_ -= kept_.front().size();
    kept_messages_ -= kept_.front().messages;
    kept_retained_ -= kept_.front().retained;
    kept_.pop_front();
  }
}

template <class Unwanted>
void channel::drop_if(Unwanted&& unwanted) {
  std::erase_if(kept_, [&](const kept_frame& f) {
    if (!unwanted(f)) return false;
    kept_bytes_ -= f.size();
    return true;
  });
}

void channel::keep_only_messages() {
  drop_if([](const kept_frame& f) { return f.messages == 0; });
}

void channel::drop_takes() {
  drop_if([](const kept_frame& f) { return f.take; });
}

void channel::drop_all() { confirm(last_); }

void channel::resume(uint64_t taken, std::string& out) {
  confirm(taken);
  for (const kept_frame& f : kept_) out.append(f.header).append(f.body);
}

}  // namespace dunlin::cluster
