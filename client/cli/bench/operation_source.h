// Chooses the operations of a load and their keys.
//
// The mixes include the core workloads of YCSB (Cooper et al. 2010). A read never names a key whose
// insert is still under way, so a missing key is always an error. A source belongs to one thread.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_OPERATION_SOURCE_H_
#define RASPUTIN_CLIENT_CLI_BENCH_OPERATION_SOURCE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::client {

enum class Action : uint8_t {
  kGet,
  kSet,
  kCas,  // It expects the value that every write of the key brings, so it succeeds.
  kScan,
  kInsert,      // It sets a new key behind all others.
  kGetThenSet,  // It takes two calls, and counts as one operation.
  kUpdate,      // It sets a key whose revision is above 0. Only etcd's protocol knows it.
  // The remaining actions are transactions. Most name one key in each third of all keys.
  kTxn,             // It compares the values as kCas does, and sets the keys.
  kTransferRead,    // It reads the keys, and goes on as kTransferCommit.
  kTransferCommit,  // It sets the keys if their versions are the same, or else begins again.
  // It adds 1 to one key that all callers share. With etcd it compares the revision and puts, or
  // else reads and tries again.
  kIncrement,
};

inline constexpr size_t kTransactionKeys = 3;
// With subscribers, a set carries its start in the second eight bytes of its value.
inline constexpr size_t kStampedValueBytesMin = 16;

inline bool IsTransaction(Action action) { return action >= Action::kTxn; }

inline bool IsWrite(Action action) {
  return action == Action::kSet || action == Action::kCas || action == Action::kInsert ||
         action == Action::kUpdate || action == Action::kTxn || action == Action::kTransferCommit ||
         action == Action::kIncrement;
}

enum class Distribution : uint8_t {
  kUniform,
  kZipfian,  // The exponent is 0.99, and popular keys are scattered.
  kHot,      // Nine of ten operations name the key in the middle.
  kTail,     // Sets insert new keys. Other operations prefer the newest keys.
};

const char* NameOf(Distribution distribution);
std::optional<Distribution> FindDistribution(absl::string_view name);

struct Mix {
  const char* name = "get";
  Action usual = Action::kGet;
  Action other = Action::kGet;
  uint32_t other_percent = 0;
  Distribution distribution = Distribution::kUniform;
};

// Knows get, set, cas, update, scan, txn, transfer, increment, and ycsb-a to ycsb-f.
std::optional<Mix> FindMix(absl::string_view name);

struct PlannedOperation {
  Action action = Action::kGet;
  uint32_t rows = 1;  // A scan asks for 1 to 100 rows.
  uint64_t key = 0;
};

class OperationSource {
 public:
  // The keys below `keys` exist. All sources of a load share `next_new_key`.
  OperationSource(const Mix& mix, uint64_t keys, std::atomic<uint64_t>* next_new_key,
                  uint64_t seed);

  PlannedOperation Next();
  // Reports that an insert was acknowledged, so that its key may be read.
  void Inserted(uint64_t key);

 private:
  double Random();  // The result is at least 0 and below 1.
  uint64_t Below(uint64_t bound);
  uint64_t ZipfianRank();
  uint64_t ExistingKey();

  const Mix mix_;
  const uint64_t keys_;
  std::atomic<uint64_t>* const next_new_key_;
  uint64_t random_;
  // These are the constants of the Zipfian generator of Gray et al. (1994).
  uint64_t ranks_;
  double zeta_ = 0;
  double eta_ = 0;
  // With kTail, this ring holds the newest keys.
  std::vector<uint64_t> recent_;
  size_t newest_ = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_OPERATION_SOURCE_H_
