// Says how the groups of a stream stand: what they have yet to read, have lost, or soon will lose.
//
// The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOG_GROUP_TEXT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOG_GROUP_TEXT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/output/output.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client {

// One group in one partition.
struct GroupStanding {
  std::string group;
  uint32_t partition = 0;
  uint64_t position = 0;  // 0: it has none, and begins at the oldest record.
  uint64_t lease_id = 0;
  uint64_t unread = 0;    // These records are still there.
  uint64_t expiring = 0;  // This many of them have used 80% of a retention.
  uint64_t lost = 0;      // These were owed to the group, and were trimmed unread.
  bool beyond_end = false;
  uint64_t oldest_offset = 0;  // These are the bounds of the partition.
  uint64_t end_offset = 0;
  // Without a position, a claim or a trouble, the partition has no row and appears only in a note.
  bool has_row() const { return position != 0 || lease_id != 0 || lost != 0 || expiring != 0; }
};

// Lists each group in every partition that is in use, or in which it has a position or a claim.
std::vector<GroupStanding> StandingsOf(const log::v1::DescribeResponse& stream);

// The text is empty without a group.
Printout StandingsList(const std::vector<GroupStanding>& standings);
// Returns a sentence for each trouble of a group, with the way out.
std::vector<std::string> StandingsNotes(const std::vector<GroupStanding>& standings);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOG_GROUP_TEXT_H_
