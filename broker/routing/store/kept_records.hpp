// The store's records of retained and delayed messages and wills.
//
//   disk->write({.changes = {put_retained(*msg, clock_ms)}});
//
// The key of a retained message is 'r' and its topic, so a later one replaces it. A delayed message
// has a number, and a will the ID of its client. After a restart nobody knows whether the client
// comes back. Its will gets a number then (an orphan), because the client may have another one
// soon.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/routing/store/node_store.hpp"

namespace dunlin::store {

// `clock_ms` everywhere: as in records.hpp.

// A message without a payload says that the topic's message was removed.
change put_retained(const mqtt::message& m, int64_t clock_ms);
change forget_retained(std::string_view topic);

// `due_ms`: on the broker's clock.
change put_delayed(uint64_t number, uint64_t due_ms, const core::publisher& from,
                   const mqtt::message& m, int64_t clock_ms);
change remove_delayed(uint64_t number);

change put_will(std::string_view client_id, const core::will& w, int64_t clock_ms);
change remove_will(std::string_view client_id);
bool is_orphan(const kept_will& w);
bool is_orphan(const change& c);
// Makes an orphan of a will that was read, unless it is one.
void make_orphan(uint64_t number, kept_will& w, int64_t clock_ms, std::vector<change>& out);
change put_orphan(const kept_will& w, int64_t clock_ms);
change remove_orphan(const kept_will& w);

// Adds the record to its list. False: it is damaged or of a newer version.
bool read_kept(std::string_view key, std::string_view value, int64_t clock_ms, kept_messages& into);

}  // namespace dunlin::store
