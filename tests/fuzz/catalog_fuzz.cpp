// Any bytes as a page of the catalog, as another node or a file gives it. The catalog takes it or
// refuses it, what it took can be used for a login, and the same page again changes nothing.
//   bazel build --config=fuzz //tests/fuzz:catalog_fuzz
#include <cstdint>
#include <future>
#include <memory>

#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/sharing.hpp"
#include "tests/fuzz/require.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::catalog {
namespace {

using fuzz::require;

absl::Status learn(store& items, const Page& page) {
  const auto stored = std::make_shared<std::promise<absl::Status>>();
  items.learn(page, [stored](const absl::Status& s) { stored->set_value(s); });
  return stored->get_future().get();
}

void check_page(const Page& page) {
  const rules::temp_dir dir;
  const auto opened = open({.path = dir / "catalog"});
  require(opened.ok(), "the catalog does not open");
  store& items = **opened;
  const absl::Status taken = learn(items, page);
  require(taken.ok() || (absl::IsInvalidArgument(taken) && items.sums().groups().empty()),
          "a refused page has changed something");
  login l;
  l.roles = std::make_shared<access::role_table>(std::vector<access::role_lines>(), true);
  const absl::Status read = for_each(items, "", [&](const Item& item) {
    require(items.find(item.key()).value_or(std::nullopt).has_value(), "an item is not found");
    if (const auto role = let_in(item.user(), l).role)
      access::rights(role, {"c", "u"}).may_subscribe("home/#");
  });
  require(read.ok(), "the catalog cannot be read");
  const std::string total = total_of(items.sums());
  require(learn(items, page) == taken && total_of(items.sums()) == total, "a page counts twice");
}

}  // namespace
}  // namespace dunlin::catalog

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const google::protobuf::LogSilencer quiet;  // about texts that are not UTF-8
  dunlin::catalog::Page page;
  if (page.ParseFromArray(data, static_cast<int>(size))) dunlin::catalog::check_page(page);
  return 0;
}
