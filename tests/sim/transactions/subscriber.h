// A client that follows changes. It stalls, goes away, and resumes at other nodes.
//
// It checks order and marks as responses come, and leaves completeness to the judge. When the
// history is gone, it begins again, often from a snapshot. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/cord.h"
#include "tests/sim/transactions/promises.h"
#include "tests/sim/transactions/reader.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

class Subscriber {
 public:
  Subscriber(Stage* stage, Reader* reader, Promises* promises);

  void Start();
  void Stop();
  uint64_t mark() const { return mark_; }

 private:
  void Subscribe();
  bool OnPage(const absl::Cord& bytes);
  void OnChange(const Change& change);
  void OnEnd(const Reply& reply);
  // Looks at the stream now and then, and breaks it if its node has died or by chance.
  void Tend(const std::shared_ptr<FrontStream>& stream, uint64_t kills);
  void Cancel();
  void ComeBack();

  Stage* const stage_;
  Reader* const reader_;
  Promises* const promises_;
  const Span span_;
  const bool by_key_;
  const bool slow_;
  uint64_t mark_ = 0;
  bool stopped_ = false;
  // These describe the present stream.
  int node_ = 0;
  std::shared_ptr<FrontStream> stream_;
  Promises::Hold hold_;
  Feed* feed_ = nullptr;  // It is null before the first response.
  std::map<std::string, uint64_t> versions_;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_SUBSCRIBER_H_
