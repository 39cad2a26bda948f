// Declares a type as a message between the actors of one process. At global scope:
//
//   DUNLIN_LOCAL_MESSAGE(dunlin::deliver)
//
// CAF's own envelope instantiates some 35 functions for each type, mostly to serialize and print
// it. That costs a third of a second in each library that sends the type. The envelope here needs
// only to copy and destroy its value.
#pragma once

#include <caf/allowed_unsafe_message_type.hpp>
#include <caf/mailbox_element.hpp>

#include <string>
#include <typeinfo>
#include <utility>

namespace dunlin {

template <class T>
inline constexpr bool is_local_message = false;

struct message_type {
  const std::type_info* id;
  void* (*copy)(const void*);  // to the heap
  void (*destroy)(void*);
};

// The part of an envelope that is the same for all types.
class local_envelope : public caf::mailbox_element, private caf::type_erased_tuple {
 public:
  caf::type_erased_tuple& content() override;
  const caf::type_erased_tuple& content() const override;
  caf::message move_content_to_message() override;
  caf::message copy_content_to_message() const override;

 protected:
  local_envelope(caf::strong_actor_ptr&& from, caf::message_id id, forwarding_stack&& next,
                 const message_type& type, void* value)
      : mailbox_element(std::move(from), id, std::move(next)), type_(type), value_(value) {}

 private:
  size_t size() const noexcept override;
  uint32_t type_token() const noexcept override;
  caf::rtti_pair type(size_t) const noexcept override;
  const void* get(size_t) const noexcept override;
  void* get_mutable(size_t) override;
  caf::type_erased_value_ptr copy(size_t) const override;
  std::string stringify(size_t) const override;
  using type_erased_tuple::load;
  using type_erased_tuple::save;
  caf::error load(size_t, caf::deserializer&) override;
  caf::error save(size_t, caf::serializer&) const override;

  const message_type& type_;
  void* const value_;
};

}  // namespace dunlin

template <class T>
requires dunlin::is_local_message<T>
class caf::mailbox_element_vals<T> final : public dunlin::local_envelope {
 public:
  template <class U>
  mailbox_element_vals(strong_actor_ptr&& from, message_id id, forwarding_stack&& next, U&& v)
      : local_envelope(std::move(from), id, std::move(next), operations, &value),
        value(std::forward<U>(v)) {}

  T value;

 private:
  // Cold: CAF calls them only to take a message out of its envelope, as a default handler may.
  [[gnu::cold]] static void* copy_value(const void* v) { return new T(*static_cast<const T*>(v)); }
  [[gnu::cold]] static void destroy_value(void* v) { delete static_cast<T*>(v); }
  static constexpr dunlin::message_type operations{&typeid(T), copy_value, destroy_value};
};

#define DUNLIN_LOCAL_MESSAGE(type)    \
  CAF_ALLOW_UNSAFE_MESSAGE_TYPE(type) \
  template <>                         \
  inline constexpr bool dunlin::is_local_message<type> = true;
