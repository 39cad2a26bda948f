// What the last run of a node has left in node.data_dir for the next start: the form of its data,
// and what closed it to strangers.
//
// Used by `dunlin check` and `dunlin serve`, and by the node when a configuration is in force.
//   for (const std::string& fault : objections(loaded)) std::cerr << fault << '\n';   // no start
//   note_run(data_dir, loaded);
#pragma once

#include <string>
#include <vector>

#include "broker/config/closed.hpp"

namespace dunlin::configuration {

// Why a node must not run with this configuration, one line each. Changes nothing.
std::vector<std::string> objections(const loaded_config& c);

// The same, and whether the data was left in another working directory.
std::vector<std::string> objections_to_start(const loaded_config& c);

// node.data_dir, but a relative one as the last run of this configuration file has resolved it.
std::string data_dir_of_last_run(const config& c, const std::string& file);

// Writes the files `format` and `closed`. A link beside the configuration (or in the working
// directory, if that place is not writable) leads to `closed`, so that the next start finds it even
// if the configuration has lost node.data_dir, or the working directory is another.
void note_run(const std::string& data_dir, const loaded_config& c);

}  // namespace dunlin::configuration
