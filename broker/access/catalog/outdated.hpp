// Nodes forget a removed item after 30 days. A node that was away for longer still has it, and
// would bring it back to all: a removed user could log in again. So a node of a cluster notes when
// it has run, and does not start with a catalog that is older.
//
//   if (auto s = check_last_run(path); !s.ok()) return s;
//   note_run(path);   // and again every hour
#pragma once

#include <absl/status/status.h>

#include <cstdint>
#include <string>

namespace dunlin::catalog {

class Item;

// The Unix time from which a removal may be forgotten. 0: the item is no removal. Neither the
// revocation of a token nor the lock-out of a certificate is one.
int64_t expiry_ms(const Item& i);

// `path` is the folder of the catalog. An error says what the operator can do.
absl::Status check_last_run(const std::string& path);
void note_run(const std::string& path);

}  // namespace dunlin::catalog
