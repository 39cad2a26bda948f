// Reads a password file as Mosquitto does. Pure.
#pragma once

#include <cstddef>
#include <istream>
#include <string>
#include <vector>

namespace dunlin::commands {

struct password_file {
  struct entry {
    size_t line = 0;
    std::string name, hash;
  };
  std::vector<entry> entries;
  std::vector<size_t> skipped_lines;  // they have text but no colon
};

// Lines such as "ann:$7$101$SALT$HASH". Blanks around both fields, comments, further fields and a
// byte order mark are ignored.
password_file read_password_file(std::istream& in);

}  // namespace dunlin::commands
