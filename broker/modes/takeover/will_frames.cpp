#include "broker/modes/takeover/will_frames.hpp"

#include "broker/core/forwarded.hpp"

namespace dunlin {
namespace {

struct will_encoder {
  void operator()(const store_replica& f) { put(*f.will); }
  void operator()(const drop_replica&) {}
  void operator()(const adopt_will& f) {
    header.set_orphaned(true);
    put(*f.will);
  }
  void operator()(const will_published& f) {
    header.set_orphaned(true);
    if (f.epoch != 0) header.set_epoch(f.epoch);
  }
  void operator()(const client_connected& f) { header.set_epoch(f.epoch); }

  void put(const core::will& w) {
    header.set_delay_s(w.delay_s);
    header.set_epoch(w.epoch);
    header.set_author(std::string(w.author.view()));
    if (w.expiry_s) header.set_expiry_s(*w.expiry_s);
    core::append_forwarded(*w.msg, {}, now_ms, body);
  }

  uint64_t now_ms;
  proto::Will& header;
  std::string& body;
};

}  // namespace

std::string encode_will_frame(const will_frame& f, uint64_t now_ms, proto::Will& header) {
  std::visit([&](const auto& any) { header.set_client_id(any.client_id); }, f);
  std::string body;
  std::visit(will_encoder{now_ms, header, body}, f);
  return body;
}

std::optional<will_frame> decode_will_frame(const proto::Will& header, std::string_view body,
                                            uint64_t now_ms) {
  const std::string& client_id = header.client_id();
  if (body.empty()) {
    if (header.orphaned()) return will_published{client_id, header.epoch()};
    if (header.has_epoch()) return client_connected{client_id, header.epoch()};
    return drop_replica{client_id};
  }
  core::forwarded f;
  if (!core::take_forwarded(body, now_ms, f)) return std::nullopt;
  auto will = std::make_shared<core::will>(core::will{std::move(f.msg), header.delay_s()});
  will->epoch = header.epoch();
  will->author = core::shared_text(header.author());
  if (header.has_expiry_s()) will->expiry_s = header.expiry_s();
  if (header.orphaned()) return adopt_will{client_id, std::move(will)};
  return store_replica{client_id, std::move(will)};
}

}  // namespace dunlin
