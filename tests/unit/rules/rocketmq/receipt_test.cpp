#include "rules/rocketmq/receipt.hpp"

#include <gtest/gtest.h>

namespace dunlin::rules {
namespace {

TEST(RenewedReceipt, StartsAtTheMessagesOwnOffset) {
  EXPECT_EQ(renewed_receipt("98 1700 60000 3 0 broker-a 1 102 0 4096"),
            "102 1700 60000 3 0 broker-a 1 102 0 4096");
  EXPECT_EQ(renewed_receipt("0 1700 60000 3 1 broker-a 0 5"), "5 1700 60000 3 1 broker-a 0 5");
}

TEST(RenewedReceipt, LeavesCorrectAndFifoReceiptsAndOtherFormats) {
  for (const char* receipt : {
           "7 1700 60000 3 0 broker-a 1 7 4096",
           "0 1700 60000 999 0 broker-a 1 7 0",
           "0 1700 60000 3 0 broker-a 1",
           "0 1700 60000 3 0 broker a 1 7",
           "v2 1700 60000 3 0 broker-a 1 7 0",
           "0 1700 60000 3 0 broker-a 1 ",
           "b3BhcXVl",
           "",
       })
    EXPECT_EQ(renewed_receipt(receipt), receipt);
}

}  // namespace
}  // namespace dunlin::rules
