// Counts what each group of clients asks of one executor; see admin.v1.ClientGroup.
//
// Clients choose their tags, so the table has a fixed size. A new group takes the row of the least
// busy among a few others, whose counts move to one row for all the rest. So a flood of tags does
// not displace a busy group. The class takes time as an argument, and is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_RPC_CLIENT_RATES_H_
#define RASPUTIN_SERVER_NET_RPC_CLIENT_RATES_H_

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/net/rpc/client_tally.h"

namespace rasputin::server {

class ClientRates {
 public:
  static constexpr size_t kRowsMax = 512;

  // No text has an end of a line.
  struct Name {
    absl::string_view address;
    absl::string_view user;
    absl::string_view user_agent;
    absl::string_view tag;
  };
  struct Counts {
    void Add(const Counts& more) {
      operations += more.operations;
      bytes += more.bytes;
      errors += more.errors;
      limited += more.limited;
    }

    uint64_t operations = 0;
    uint64_t bytes = 0;
    uint64_t errors = 0;
    uint64_t limited = 0;
  };
  // Names a row until another group takes it. The default names none.
  struct Place {
    size_t row = 0;
    uint64_t serial = 0;
  };

  bool Has(Place place) const {
    return place.serial != 0 && rows_[place.row].serial == place.serial;
  }
  // Returns the place of a group. `last` is what the same connection got before. If that has the
  // same user and tag, this neither searches nor allocates.
  Place Find(consensus::Instant now, Place last, const Name& name);
  // The table must have the place. A time before an earlier one counts as that one.
  void Add(consensus::Instant now, Place place, const Counts& counts) {
    rows_[place.row].recent.MoveTo(SecondOf(now)).Add(counts);
  }
  // Returns the groups that have done anything in the last ten seconds, without their connections.
  std::vector<ClientTally::Group> List(consensus::Instant now);

 private:
  static constexpr int64_t kSeconds = 10;

  // A ring with the counts of the last seconds.
  struct Recent {
    // Forgets what is too old by then, and returns the counts of the newest second.
    Counts& MoveTo(int64_t second) {
      if (second > newest) Forget(second);
      return seconds[newest % kSeconds];
    }
    void Forget(int64_t second);
    Counts Sum(int64_t second);

    int64_t newest = 0;
    std::array<Counts, kSeconds> seconds;
  };
  struct Row {
    uint64_t serial = 0;
    std::string address;
    std::string user;
    std::string user_agent;
    std::string tag;
    Recent recent;
  };

  static int64_t SecondOf(consensus::Instant now) {
    return (now - consensus::Instant()) / std::chrono::seconds(1);
  }
  // Returns a row that no group has.
  size_t Vacate(int64_t second);

  std::vector<Row> rows_;
  absl::flat_hash_map<std::string, size_t> row_by_name_;
  Recent others_;
  size_t hand_ = 0;  // The search for a quiet row goes on here.
  uint64_t last_serial_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CLIENT_RATES_H_
