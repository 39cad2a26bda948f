#include "runtime/local_message.hpp"

#include <caf/message.hpp>
#include <caf/sec.hpp>

#include <memory>

namespace dunlin {
namespace {

// A copy of a message's value, outside its envelope.
class boxed_value final : public caf::type_erased_value {
 public:
  boxed_value(const message_type& type, const void* original)
      : type_(type), value_(type.copy(original), type.destroy) {}

  caf::rtti_pair type() const override { return {0, type_.id}; }
  const void* get() const override { return value_.get(); }
  void* get_mutable() override { return value_.get(); }
  caf::type_erased_value_ptr copy() const override {
    return std::make_unique<boxed_value>(type_, get());
  }
  std::string stringify() const override { return type_.id->name(); }
  caf::error load(caf::deserializer&) override { return caf::sec::unknown_type; }
  caf::error save(caf::serializer&) const override { return caf::sec::unknown_type; }

 private:
  const message_type& type_;
  const std::unique_ptr<void, void (*)(void*)> value_;
};

}  // namespace

caf::type_erased_tuple& local_envelope::content() { return *this; }
const caf::type_erased_tuple& local_envelope::content() const { return *this; }
caf::message local_envelope::move_content_to_message() { return copy_content_to_message(); }
caf::message local_envelope::copy_content_to_message() const { return caf::message::copy(*this); }

size_t local_envelope::size() const noexcept { return 1; }
// All types that are not CAF's own have the same token.
uint32_t local_envelope::type_token() const noexcept {
  return caf::make_type_token<message_type>();
}
caf::rtti_pair local_envelope::type(size_t) const noexcept { return {0, type_.id}; }
const void* local_envelope::get(size_t) const noexcept { return value_; }
void* local_envelope::get_mutable(size_t) { return value_; }
caf::type_erased_value_ptr local_envelope::copy(size_t) const {
  return std::make_unique<boxed_value>(type_, value_);
}
std::string local_envelope::stringify(size_t) const { return type_.id->name(); }
caf::error local_envelope::load(size_t, caf::deserializer&) { return caf::sec::unknown_type; }
caf::error local_envelope::save(size_t, caf::serializer&) const { return caf::sec::unknown_type; }

}  // namespace dunlin
