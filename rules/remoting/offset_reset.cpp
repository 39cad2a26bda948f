#include "rules/remoting/offset_reset.hpp"

#include <charconv>

#include "rules/remoting/json.hpp"
#include "rules/remoting/routes.hpp"

namespace dunlin::rules::remoting {

// The body is not JSON, because it has objects as keys: {"offsetTable":{{"queueId":0,...}:7}}. With
// mqadmin's option --cplus it has a list of objects that include their offsets.
std::vector<offset_reset> parse_offset_resets(std::string_view body) {
  std::vector<offset_reset> all;
  for (size_t end = body.find('}'); end != body.npos; end = body.find('}')) {
    const size_t begin = body.rfind('{', end);
    if (begin == body.npos) break;
    const auto queue = parse_json(body.substr(begin, end + 1 - begin));
    body.remove_prefix(end + 1);
    if (!queue || all.size() == size_t{broker_queues_max}) return {};
    offset_reset to{text_in(*queue, "topic"), text_in(*queue, "brokerName"),
                    number_in(*queue, "queueId").value_or(-1), -1};
    if (const int64_t* offset = member_in(*queue, "offset").if_int64())
      to.offset = *offset;
    else if (body.starts_with(':'))
      std::from_chars(body.data() + 1, body.data() + body.size(), to.offset);
    if (to.queue < 0 || to.queue >= broker_queues_max || to.offset < 0) return {};
    all.push_back(std::move(to));
  }
  return all;
}

std::optional<int64_t> reset_in_pull(const frame& response) {
  if (response.code != response_code::offset_moved || response.remark != "OFFSET_RESET")
    return std::nullopt;
  return response.number("nextBeginOffset");
}

}  // namespace dunlin::rules::remoting
