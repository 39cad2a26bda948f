#include "broker/access/password_hash.hpp"

#include <gtest/gtest.h>

namespace dunlin::access {
namespace {

// Made by mosquitto_passwd 2.0.11 and by crypt(3).
const std::string hashes_of_pencil[] = {
    "$7$101$zWfeKu5UtCAHLSLe$cN3vS18y7k+EasZT1yTpHdIugeVGyAWkWnWtCE1U6Vbr8uyF5UzivO/"
    "wrI3qGXBa5vnF7Zrww8mQl/PaGCmC8g==",
    "$6$YWnnWjpNicFremfN$dx/I1Wto6njNAISqtP1StVseIY5Z/eux1CrIc/0IG39fqzbpHjH9apr747ui3kS774P+"
    "TzRH82Q+pNUiZAMRrg==",
    "$2b$05$abcdefghijklmnopqrstuu680Yiaj5hFUaJTH/rTAcbA2PQEGfiZu",
    "$y$j75$saltsaltsalt$4Cu8tzilZXyFLHCIGnuzEv2fKGdQmOqyPZfhuC.NiaA",
};

TEST(PasswordHash, OnlyThePasswordFits) {
  for (const auto& hash : hashes_of_pencil) {
    EXPECT_TRUE(is_password_hash(hash)) << hash;
    EXPECT_TRUE(verify_hash(hash, "pencil")) << hash;
    for (const std::string wrong : {"", "Pencil", "pencil ", hash.c_str()})
      EXPECT_FALSE(verify_hash(hash, wrong)) << hash;
    EXPECT_FALSE(verify_hash(hash, std::string("pencil\0x", 8))) << hash;
  }
}

TEST(PasswordHash, WhatIsCutOrForeignIsNone) {
  for (const auto& hash : hashes_of_pencil)
    for (const size_t length : {size_t{0}, size_t{2}, size_t{6}, size_t{20}, hash.size() / 2})
      EXPECT_FALSE(is_password_hash(hash.substr(0, length))) << hash << ' ' << length;
  for (const char* text :
       {"pencil", "$1$salt$hash", "$7$0$AAAA$AAAA", "$7$x$AAAA$AAAA",
        // crypt(3)'s SHA-512
        "$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjlO/O817G3uBnIFNjnQJuesI6"
        "8OTLiBFdcbYEdFCoEOfaS35inz1"})
    EXPECT_FALSE(is_password_hash(text)) << text;
}

}  // namespace
}  // namespace dunlin::access
