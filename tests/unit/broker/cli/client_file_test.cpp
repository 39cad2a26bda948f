#include "broker/cli/client_file.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace dunlin::commands {
namespace {

using id_list = std::vector<std::string>;
using line_list = std::vector<size_t>;

struct reading {
  id_list ids = {};
  line_list skipped = {}, warned = {};
  std::string error = {};
};

reading read_text(const std::string& bytes, const std::string& column = "") {
  reading r;
  const auto file = read_client_file(bytes, column, [&r](size_t line, const std::string& what) {
    (what.starts_with("warning") ? r.warned : r.skipped).push_back(line);
  });
  if (file.ok()) r.ids = file->ids;
  r.error = std::string(file.status().message());
  return r;
}

std::string utf16(std::u16string_view text, bool big_endian) {
  std::string bytes;
  for (const char16_t c : text) {
    const auto high = static_cast<char>(c >> 8), low = static_cast<char>(c);
    bytes += big_endian ? std::string{high, low} : std::string{low, high};
  }
  return bytes;
}

std::string repeated(const std::string& line, int count) {
  std::string text;
  for (int n = 0; n < count; ++n) text += line;
  return text;
}

TEST(ClientFile, IsReadAsPeopleSaveIt) {
  constexpr std::u16string_view exported =
      u"\uFEFFsite\tClient ID\r\n#1\t007\r\n\t\r\nOslo\tü 1\r\n";
  const std::vector<std::string> files = {
      "\uFEFF007\r\n\r\n ü 1\u00a0\r\n007",
      "# first, the lamps\r007,\r\"ü 1\"\r",
      utf16(exported, false),
      utf16(exported, true),
      "sep=;\nFleet, north\n\nid;client_id\n1,5;007\n2;ü 1\n",
      "Device\n007\nü 1\n",
  };
  for (const auto& file : files) EXPECT_EQ(read_text(file).ids, (id_list{"007", "ü 1"})) << file;
}

TEST(ClientFile, ANamedColumnMustExist) {
  const std::string file = "site, serial\nOslo, 007\nRome, ü 1\n";
  EXPECT_EQ(read_text(file, "Serial").ids, (id_list{"007", "ü 1"}));
  EXPECT_EQ(read_text(file, "imei").error, "1: no header has the column \"imei\"");
}

TEST(ClientFile, AnUnclearFileIsRefusedWithItsLine) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"a\nb;Oslo\n", "2: expected one client ID"},
      {"id,serial\n1,a\n", "1: expected one client ID"},
      {"clientId,site\na,Oslo\n,Rome\n", "3: the client ID is missing"},
      {"a\n\xfc\n", "2: this is not UTF-8"},
      {"a\n8.61234E+14\n", "2: a spreadsheet has rounded"},
      {"a\n8.61234e+14\n", "2: a spreadsheet has rounded"},
      {"client_id,gateway\na,g\ngateway,client_id\ng,b\n", "3: this header has other columns"},
      {"site,client_id\nOslo,1001\nRome,NULL\nTotal,2\n", "4: this may be a total"},
      {"site,client_id\nOslo,1001\nOslo Count,1\n", "3: this may be a total"},
      {"a-1,\na-2,\nclient_id,site\nd-1,Rome\n", "1: this may be a client"},
      {"a-1,x\na-2,x\nclient_id,site,note\nd-1,Rome,new\n", "1: this may be a client"},
      {"a\n\"b\nc\n", "2: a quotation mark is not closed"},
      {"client_id\n", "no client IDs"},
      {"a-1\nclient_id\nd-1\n", "1: this may be a client"},
      {"Attic\nclient_id\nHall\n", "1: this may be a client"},
      {"a 1,Oslo\nclient_id,site\nd 1,Rome\n", "1: this may be a client"},
      {"Attic,north\nclient_id,site\nlamp-1,north\n", "1: this may be a client"},
      {"Attic\nBoiler\nclient_id\nlamp-1\n", "2: this may be a client"},
      {repeated("a\n", 30) + "client_id\n", "above the header in line 31"},
      {"a       n1    yes\nclient  node  connected\n", "1: this may be a client"},
      {"client  node  connected\nlong-name  n1  yes\n", "2: this row is not aligned"},
      {"\"client  node  connected\"\n\"a       n1    yes\"\n", "1: each row of this listing"},
      {"a-1,n1,yes\nclient,node,connected\nd-1,n1,no\n", "1: this may be a client"},
      {"client,site,serial\nAcme,Oslo,a\n", "1: expected one client ID"},
      {"a  update  dropped\n", "1: expected one client ID"},
      {" serial\n--------\n a\n", "2: this is the border"},
      {"client_id,site\na,Oslo\nExported by Ann\n", "3: this may be a note"},
      {"{\"clients\":[{\"clientId\":\"a\"},", "no client IDs in this JSON"},
      {"a\nHall  2\nb\n", "2: expected one client ID"},
      {"Lamps\nclient_id\nhall\nattic\n", "1: this may be a client"},
      {"Fleet,\n2027-01-02,\nclient_id,site\na,Oslo\n", "2: this may be a client"},
      {"PK\3\4", "1: this is a workbook"},
  };
  for (const auto& [file, error] : cases)
    EXPECT_THAT(read_text(file).error, ::testing::HasSubstr(error)) << file;
}

TEST(ClientFile, EachSkippedLineIsReported) {
  const std::vector<std::pair<std::string, line_list>> cases = {
      {"All lamps\nclient_id\na\nNULL\nclient_id\nb\na\n# c\nTotal\n", {1, 4, 5, 7, 8, 9}},
      {"Fleet, north\nsite,client_id\nOslo,a\nRome,b\nTotal,2\n", {1, 5}},
      {"```\nby,ann\nn,client_id,site\n1,a,x\n2,b,y\n```\n", {1, 2, 6}},
      {"export-7\n\nclient_id\na\nb\n", {1}},
      {" client_id | n\n-----------+---\n a         | 1\n b         | 2\n(2 rows)\n", {2, 5}},
      {"client    node  user\na         n1    -\nclient  user  node\nb       n1    -\n", {3}},
      {"client  filter  QoS\na       t       1\nb       t       1\nrule r  t/#\n", {4}},
      {"client,filter,QoS\na,t,1\nb,t,1\nrule r,t/#,\n", {4}},
      {"place,client_id\n3 row (north),a\nhall,b\n", {}},
      {"Fleet,\nas of 2027-01-02,\nclient_id,site\na,Oslo\nb,Rome\n", {1, 2}},
      {"site,client_id\nOslo,a\nRome,#N/A\nTotal,b\n", {3}},
      {"a  key K1\nb  key K2\n", {}},
  };
  for (const auto& [file, skipped] : cases) {
    const reading r = read_text(file);
    EXPECT_EQ(r.ids, (id_list{"a", "b"})) << file;
    EXPECT_EQ(r.skipped, skipped) << file;
  }
}

TEST(ClientFile, AQuotedCellThatHidesRowsIsAWarning) {
  const reading r = read_text("client_id,note\na,\"5 inch\nb,ok\nc,7\"\nd,\"two\nlines\"\n");
  EXPECT_EQ(r.ids, (id_list{"a", "d"}));
  EXPECT_EQ(r.warned, line_list{2});
}

TEST(ClientFile, AWrittenListIsReadBack) {
  const id_list ids = {"lamp", "#1", "a,b", "a;b", "a  b", " padded ", "5\"", "{1-2}"};
  std::string file;
  for (const auto& id : ids) file += client_file_line(id) + '\n';
  EXPECT_EQ(read_text(file).ids, ids) << file;
}

}  // namespace
}  // namespace dunlin::commands
