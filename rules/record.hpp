// Records: device messages as bytes, one after the other. Outbound rules get them in this form and
// keep them so in the spool.
//
// Used by the broker's shards, which append a record for each message that matches a rule, and by
// outbound rules, which read them.
//
//   std::string records;
//   append_record(message, records);
//   std::string_view left = records;
//   device_message m;
//   while (next_record(left, m) == record_walk::record) std::cout << m.topic << '\n';
//
// The first byte of a record is the version of its form. Damaged records are detected.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dunlin::rules {

struct device_message {  // the views are valid as long as the bytes that they point into
  std::string_view topic;
  std::string_view payload;
  std::string_view client_id;  // the publisher's
  uint8_t qos = 0;
  int64_t born_ms = 0;  // since the epoch
  std::optional<uint32_t> expiry_s;
  std::string_view content_type;                                               // empty: none
  std::vector<std::pair<std::string_view, std::string_view>> user_properties;  // in order
  bool retain = false;
  std::string_view response_topic = {};  // empty: none
  std::optional<std::string_view> correlation_data = {};
  std::string_view user_name = {};  // the publisher's, if it is authenticated
};

void append_record(const device_message& m, std::string& out);

// Reads the first record into `m` and removes it from the front of `records`. When it is damaged,
// `records` stays as it is. To avoid allocations, use one `m` for all records.
enum class record_walk : uint8_t { record, end, damaged };
record_walk next_record(std::string_view& records, device_message& m);

// The number of records; nothing when one is damaged. Reads only their headers.
std::optional<uint32_t> count_records(std::string_view records);

// Calls f for each record. False when one is damaged: f has got those before it.
bool for_each_record(std::string_view records, const std::function<void(const device_message&)>& f);

}  // namespace dunlin::rules
