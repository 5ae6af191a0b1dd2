// What a description says of groups that are behind, trimmed, or beyond the end.

#include "client/cli/commands/collections/log_group_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

namespace rasputin::client {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// Partition 0 has the records from `oldest` to 10, and those before 8 expire. The group g stands at
// `position`.
log::v1::DescribeResponse StreamWithGroup(uint64_t oldest, uint64_t position) {
  log::v1::DescribeResponse stream;
  log::v1::Partition* partition = stream.add_partitions();
  partition->set_oldest_offset(oldest);
  partition->set_end_offset(10);
  partition->set_expiring_before(8);
  stream.add_positions()->set_group("g");
  stream.mutable_positions(0)->set_next_offset(position);
  return stream;
}

// Redpanda counted trimmed records as lag, and exporters for Kafka showed a negative one.
TEST(LogGroupText, CountsEachRecordAsUnreadOrAsLost) {
  const auto counts = [](uint64_t oldest, uint64_t position) {
    const GroupStanding one = StandingsOf(StreamWithGroup(oldest, position)).at(0);
    return std::vector<uint64_t>{one.unread, one.expiring, one.lost, one.beyond_end};
  };
  EXPECT_THAT(counts(5, 2), ElementsAre(5, 3, 3, 0));
  EXPECT_THAT(counts(10, 2), ElementsAre(0, 0, 8, 0));
  EXPECT_THAT(counts(5, 5), ElementsAre(5, 3, 0, 0));
  EXPECT_THAT(counts(5, 8), ElementsAre(2, 0, 0, 0));
  EXPECT_THAT(counts(5, 10), ElementsAre(0, 0, 0, 0));
  EXPECT_THAT(counts(5, 11), ElementsAre(0, 0, 0, 1));
}

TEST(LogGroupText, NotesPartitionsThatAGroupHasNeverRead) {
  log::v1::DescribeResponse stream = StreamWithGroup(0, 10);
  log::v1::Partition* other = stream.add_partitions();
  other->set_partition(3);
  other->set_oldest_offset(4);
  other->set_end_offset(6);
  EXPECT_EQ(StandingsList(StandingsOf(stream)).text,
            "GROUP  PARTITION  POSITION  UNREAD  MEMBER  EXPIRING  LOST\n"
            "g      0          10        0       -       0         0\n");
  EXPECT_THAT(StandingsNotes(StandingsOf(stream)), ElementsAre(HasSubstr("also has 2 unread")));
}

// "[C-60] A group is owed the records from its position on, or without one from its baseline on."
TEST(LogGroupText, CountsFromTheBaselineWithoutAPosition) {
  const auto counts = [](uint64_t baseline, uint64_t position) {
    log::v1::DescribeResponse stream = StreamWithGroup(5, position);
    if (position == 0) stream.clear_positions();
    stream.add_baselines()->set_group("g");
    stream.mutable_baselines(0)->set_offset(baseline);
    const GroupStanding one = StandingsOf(stream).at(0);
    return std::vector<uint64_t>{one.unread, one.expiring, one.lost, one.has_row()};
  };
  EXPECT_THAT(counts(0, 0), ElementsAre(5, 3, 5, 1));
  EXPECT_THAT(counts(6, 0), ElementsAre(5, 2, 0, 1));
  EXPECT_THAT(counts(10, 0), ElementsAre(5, 0, 0, 0));
  EXPECT_THAT(counts(0, 9), ElementsAre(1, 0, 0, 1));
}

TEST(LogGroupText, NamesTheWayOutOfEachTrouble) {
  EXPECT_THAT(StandingsNotes(StandingsOf(StreamWithGroup(5, 2))),
              ElementsAre(HasSubstr("lost 3 unread records, so its members fail; to go on"),
                          HasSubstr("soon lose 3 unread records: start more members")));
  EXPECT_THAT(StandingsNotes(StandingsOf(StreamWithGroup(5, 11))),
              ElementsAre(HasSubstr("beyond the end of partition 0")));
}

}  // namespace
}  // namespace rasputin::client
