#include "rules/remoting/frame.hpp"

#include <openssl/evp.h>

#include <array>
#include <charconv>

#include "base/crypto.hpp"
#include "base/json_string.hpp"
#include "rules/remoting/big_endian.hpp"
#include "rules/remoting/json.hpp"

namespace dunlin::rules::remoting {
namespace {

constexpr int response_flag = 1;
constexpr uint32_t json_header = 0, binary_header = 1;
constexpr size_t header_fields_max = 1000;

bool read_json_header(std::string_view text, frame& out) {
  const auto header = parse_json(text);
  const auto code = header ? number_in(*header, "code") : std::nullopt;
  if (!code) return false;
  out.code = *code;
  out.opaque = number_in(*header, "opaque").value_or(0);
  out.response = (number_in(*header, "flag").value_or(0) & response_flag) != 0;
  out.remark = text_in(*header, "remark");
  if (const auto* fields = member_in(*header, "extFields").if_object())
    for (const auto& field : *fields)
      if (const auto* value = field.value().if_string())
        out.fields[{field.key().data(), field.key().size()}].assign(value->data(), value->size());
  return true;
}

// What a server with rocketmq.serialize.type=ROCKETMQ sends.
bool read_binary_header(std::string_view bytes, frame& out) {
  big_reader in(bytes);
  out.code = in.number<int16_t>();
  in.take(3);  // language and version
  out.opaque = in.number<int32_t>();
  out.response = (in.number<uint32_t>() & response_flag) != 0;
  out.remark = in.prefixed<uint32_t>();
  big_reader fields(in.prefixed<uint32_t>());
  while (fields.whole() && !fields.rest().empty() && out.fields.size() < header_fields_max) {
    const std::string name(fields.prefixed<uint16_t>());
    out.fields[name] = fields.prefixed<uint32_t>();
  }
  return in.whole() && fields.whole();
}

}  // namespace

std::optional<int64_t> frame::number(std::string_view field) const {
  const auto at = fields.find(field);
  if (at == fields.end()) return std::nullopt;
  int64_t value = -1;
  const char* end = at->second.data() + at->second.size();
  if (std::from_chars(at->second.data(), end, value).ptr != end || value < 0 ||
      value > int64_t{1} << 62)
    return std::nullopt;
  return value;
}

void sign(frame& request, const std::string& access_key, std::string_view secret_key) {
  request.fields["AccessKey"] = access_key;
  std::string content;
  for (const auto& [name, value] : request.fields) content += value;
  content += request.body;
  std::array<unsigned char, EVP_MAX_MD_SIZE> mac{};
  size_t size = 0;
  EVP_Q_mac(nullptr, "HMAC", nullptr, "SHA1", nullptr, secret_key.data(), secret_key.size(),
            reinterpret_cast<const unsigned char*>(content.data()), content.size(), mac.data(),
            mac.size(), &size);
  request.fields["Signature"] =
      crypto::to_base64({reinterpret_cast<const char*>(mac.data()), size});
}

void append_frame(const frame& f, std::string& out) {
  const size_t start = out.size();
  out.append(8, '\0');
  // The version is that of the Java client 4.9.7. Servers choose their behavior by it.
  out += R"({"language":"CPP","version":407,"code":)" + std::to_string(f.code) + R"(,"opaque":)" +
         std::to_string(f.opaque) + R"(,"flag":)" + (f.response ? '1' : '0') + R"(,"extFields":{)";
  for (const auto& [name, value] : f.fields) {
    if (out.back() != '{') out += ',';
    append_json_string(out, name);
    out += ':';
    append_json_string(out, value);
  }
  out += "}}";
  set_big<uint32_t>(out, start + 4, out.size() - start - 8);
  out += f.body;
  set_big<uint32_t>(out, start, out.size() - start - 4);
}

decoded take_frame(std::string_view& input, frame& out) {
  big_reader outer(input);
  const auto length = outer.number<uint32_t>();
  if (length > frame_bytes_max) return decoded::invalid;
  big_reader in(outer.take(length));
  if (!outer.whole()) return decoded::partial;
  const auto word = in.number<uint32_t>();
  const auto header = in.take(word & 0xFFFFFF);
  out = {};
  const bool valid = word >> 24 == json_header
                         ? read_json_header(header, out)
                         : word >> 24 == binary_header && read_binary_header(header, out);
  if (!valid) return decoded::invalid;
  out.body = in.rest();
  input = outer.rest();
  return decoded::whole;
}

}  // namespace dunlin::rules::remoting
