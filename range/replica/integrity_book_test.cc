// A comparison resumes only within the same run and the same rows.

#include "range/replica/integrity_book.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"

namespace rasputin::range {
namespace {

class IntegrityBookTest : public testing::Test {
 protected:
  void Note(const char* from, bool resumable = true) {
    storage::v1::HashCommand command;
    command.set_from(from);
    command.set_run_id(7);
    command.set_resumable(resumable);
    book_.NoteSlice(range_, command);
  }
  std::string From(uint64_t run_id = 7) const { return book_.SliceToResume(range_, run_id).from(); }

  const RangeId range_{2};
  IntegrityBook book_;
  kv::MemoryEngine engine_;
  kv::IndexedBatch batch_{&engine_};
};

TEST_F(IntegrityBookTest, OnlyTheSameRunResumesAndOnlyWhereAllHaveAgreed) {
  Note("a");
  Note("b", /*resumable=*/false);
  EXPECT_EQ(From(), "a");
  EXPECT_EQ(From(/*run_id=*/0), "");
}

TEST_F(IntegrityBookTest, AVerdictAMergeAndASnapshotEachDropTheSlice) {
  Note("a");
  book_.Record(range_, "", &batch_);
  EXPECT_EQ(From(), "");
  Note("a");
  ASSERT_TRUE(book_.Merge(range_, RangeId(3), &batch_).ok());
  EXPECT_EQ(From(), "");
  Note("a");
  ASSERT_TRUE(book_.Load(range_, engine_).ok());
  EXPECT_EQ(From(), "");
}

}  // namespace
}  // namespace rasputin::range
