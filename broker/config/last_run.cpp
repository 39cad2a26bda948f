#include "broker/config/last_run.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

#include "base/log.hpp"
#include "broker/config/generated_key.hpp"
#include "broker/config/openness.hpp"
#include "broker/guard/ban_writer.hpp"
#include "storage/data_format.hpp"

namespace dunlin::configuration {
namespace {

namespace fs = std::filesystem;

fs::path whole(const fs::path& p) {
  std::error_code ec;
  return fs::absolute(p, ec).lexically_normal();
}

std::string config_of(const loaded_config& c) { return c.file.empty() ? "" : whole(c.file); }

// The first line names the configuration; each further line is a protection.
std::string to_text(const loaded_config& c, const closures& closed) {
  std::string out = config_of(c) + '\n';
  for (const auto& key : closed) out += key + '\n';
  return out;
}

std::string read(const fs::path& note) {
  std::ifstream in(note, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

void write(const fs::path& file, const std::string& text) {
  if (read(file) == text) return;
  if (const auto s = guard::replace_file(file, text); !s.ok())
    log::error(
        "run_not_noted",
        {{"why", std::string(s.message())},
         {"hint",
          "after a restart, a truncated configuration could disable authentication unnoticed"}});
}

// `of`: the configuration that the note must be about; empty: any.
void add_closures(const fs::path& note, const std::string& of, closures& to) {
  std::istringstream in(read(note));
  std::string line;
  std::getline(in, line);
  if (!of.empty() && line != of) return;
  while (std::getline(in, line)) to.insert(line);
}

std::vector<fs::path> links_beside(const fs::path& file) {
  if (file.empty()) return {};
  const std::string name = "." + file.filename().string() + ".closed";
  return {file.parent_path() / name, whole(name)};
}

void link_to(const fs::path& note, const std::vector<fs::path>& places) {
  std::error_code ec;
  for (const auto& link : places) {
    if (fs::read_symlink(link, ec) == note) return;
    fs::remove(link, ec);
    fs::create_symlink(note, link, ec);
    if (!ec) return;
  }
}

bool depends_on_working_directory(const loaded_config& c) {
  return (c.values.store().sessions() == proto::Store::DISK || generated_key(c)) &&
         fs::path(c.values.node().data_dir()).is_relative();
}

// Where the last run of this file has left sessions under the same relative node.data_dir, if
// there are none here. Otherwise empty.
fs::path data_left_elsewhere(const loaded_config& c) {
  if (c.values.store().sessions() != proto::Store::DISK) return {};
  const fs::path given = c.values.node().data_dir(), last = data_dir_of_last_run(c.values, c.file);
  std::error_code ec;
  return fs::exists(last / "sessions", ec) && !fs::exists(given / "sessions", ec) ? last : "";
}

}  // namespace

std::string data_dir_of_last_run(const config& c, const std::string& file) {
  const fs::path given = c.node().data_dir();
  if (file.empty() || !given.is_relative()) return given;
  std::error_code ec;
  const fs::path note = fs::read_symlink(links_beside(whole(file)).front(), ec);
  const std::string ending = ("/" / given / "closed").lexically_normal();
  const bool is_its =
      note.string().ends_with(ending) && read(note).starts_with(whole(file).string() + '\n');
  return is_its ? note.parent_path() : given;
}

std::vector<std::string> objections_to_start(const loaded_config& c) {
  std::vector<std::string> out = objections(c);
  if (const fs::path left = data_left_elsewhere(c); !left.empty())
    out.push_back(place_of(c, "node.data_dir") +
                  ": node.data_dir: " + whole(c.values.node().data_dir()).string() +
                  " has no data, but the last run of this file has left some in " + left.string() +
                  ". Hint: set node.data_dir to one of these absolute paths, or use the former "
                  "working directory");
  return out;
}

std::vector<std::string> objections(const loaded_config& c) {
  const std::string& data_dir = c.values.node().data_dir();
  if (auto s = storage::check_format(data_dir); !s.ok())
    return {place_of(c, "node.data_dir") + ": node.data_dir: " + std::string(s.message())};
  closures before;
  add_closures(fs::path(data_dir) / "closed", "", before);
  const std::string file = config_of(c);
  for (const auto& link : links_beside(file)) add_closures(link, file, before);
  std::vector<std::string> out = opened_silently(before, c);
  const auto is_usable = [&c](const proto::Listener& l) { return admits_somebody(c.values, l); };
  if (std::ranges::none_of(c.values.listeners(), is_usable))
    out.push_back(
        place_of(c, "access.anonymous") +
        ": access: no client could log in on any listener. Hint: " + how_to_admit_clients);
  if (lacks_cluster_secret(c.values))
    out.push_back(place_of(c, "cluster.listen") +
                  ": cluster.secret: is missing, so whoever reaches " +
                  c.values.cluster().listen() +
                  " could join and read every message. Hint: give all nodes the same secret "
                  "(openssl rand -hex 32), or cluster.tls. To run without either, write cluster: "
                  "{secret: \"\"}");
  return out;
}

void note_run(const std::string& data_dir, const loaded_config& c) {
  const fs::path note = whole(fs::path(data_dir) / "closed");
  const closures closed = closed_by(c);
  // Only the store changes an existing one, which it may do at this moment.
  const fs::path format = whole(fs::path(data_dir) / "format");
  if (std::error_code ec; !fs::exists(format, ec) && !ec) write(format, storage::format_line);
  if (closed.empty() && read(note).empty() && !depends_on_working_directory(c)) return;
  write(note, to_text(c, closed));
  link_to(note, links_beside(config_of(c)));
}

}  // namespace dunlin::configuration
