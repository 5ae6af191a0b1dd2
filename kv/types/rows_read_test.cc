// Tests the forecast of the rows that a command reads. range/store_cold_test.cc tests its use.

#include "kv/types/rows_read.h"

#include "absl/strings/cord.h"
#include "gtest/gtest.h"
#include "kv/format/command.h"
#include "kv/format/key.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

TEST(ListRowsRead, ARecordReadsTheHeadOfEachSeriesOnce) {
  storage::v1::RecordCommand record;
  for (const char* series : {"a", "a", "b"}) record.add_cells()->set_series(series);
  Command command;
  command.operation = Operation::kRecord;
  command.body = absl::Cord(record.SerializeAsString());
  RangeScope scope;
  scope.collection_id = 7;
  const RowsRead read = ListRowsRead(scope, command);
  ASSERT_EQ(read.rows.size(), 2u);
  EXPECT_EQ(read.rows[0].key, DataKey(7, "a"));
  EXPECT_EQ(read.rows[1].key, DataKey(7, "b"));
  EXPECT_TRUE(read.finds_more);
}

}  // namespace
}  // namespace rasputin::kv
