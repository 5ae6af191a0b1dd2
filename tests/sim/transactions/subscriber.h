// A client that follows changes. It stalls, goes away, and resumes at other nodes.
//
// It checks order and marks as responses come, and previous values against its own copy of the
// keys. The judge holds its changes and its last copy against the writes. When the history is gone,
// it begins again, often from a snapshot. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "rasputin/change/v1/change.pb.h"
#include "tests/sim/transactions/promises.h"
#include "tests/sim/transactions/reader.h"
#include "tests/sim/transactions/stage.h"
#include "tests/sim/transactions/subscriber_name.h"

namespace rasputin::sim::transactions {

class Subscriber {
 public:
  // `name` may be null.
  Subscriber(Stage* stage, Reader* reader, Promises* promises, SubscriberName* name);

  void Start();
  // Says what the subscriber has yet to get of the changes and expiries up to `end`, or returns "".
  std::string Lack(uint64_t end) const;
  // Also adds the copy to the journal.
  void Stop();

 private:
  using Copy = std::map<std::string, Fact>;  // It lacks the keys of which nothing is known.

  // Drops all that the subscriber knows.
  void Forget();
  // Returns the request of the next stream.
  change::v1::SubscribeRequest DrawRequest();
  void Subscribe();
  void OnFirstPage(uint64_t mark);
  bool OnPage(const absl::Cord& bytes);
  void OnChange(const change::v1::Change& received);
  void CheckPrevious(const Change& change);
  void OnEnd(const Reply& reply);
  // Looks at the stream now and then, and breaks it if its node has died or by chance.
  void Tend(const std::shared_ptr<FrontStream>& stream, uint64_t kills);
  void Cancel();
  void ComeBack();

  Stage* const stage_;
  Reader* const reader_;
  Promises* const promises_;
  SubscriberName* const name_;
  const Span span_;
  const bool by_key_;
  const bool slow_;
  // Before an upgrade, changes have no previous values or transactions, and expiries are silent.
  const bool is_told_all_;
  uint64_t mark_ = 0;
  std::string position_;  // It stands for the mark, unless it is empty.
  uint64_t origin_ = 0;   // [T-122]
  Copy copy_;             // It has the changes up to the mark, and ignores `expires`.
  bool stopped_ = false;
  // These describe the present stream.
  int node_ = 0;
  std::shared_ptr<FrontStream> stream_;
  Promises::Hold hold_;
  Feed* feed_ = nullptr;  // It is null before the first response.
  bool previous_ = false;
  SubscriberName::Claim claim_;
  std::map<std::string, uint64_t> versions_;
  std::vector<Change> ahead_;  // These lie above the mark, and come again after a break.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_H_
