#include "broker/modes/postgresql/client/parameters.hpp"

#include "base/crypto.hpp"

namespace dunlin::postgresql {

key key_of(std::string_view name) {
  key k;
  std::memcpy(k.data(), crypto::sha256(name).data(), k.size());
  return k;
}

}  // namespace dunlin::postgresql
