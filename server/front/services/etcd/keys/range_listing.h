// Makes the reads that a RangeRequest needs, page by page at one revision, and gathers their keys.
//
// It counts, filters, sorts and limits as etcd does. At first it makes a *survey*: it keeps the
// keys for which it is given room, and measures the rest [E-10]. It sends nothing itself, and does
// not check the request or the permissions. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_RANGE_LISTING_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_RANGE_LISTING_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/services/etcd/keys/remembered_counts.h"
#include "server/front/services/etcd/keys/sorted_keys.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

// A list consists of the keys that are kept, and behind them those that are missing.
struct ListedKeys {
  uint64_t bytes() const { return kept.size() + missing_bytes; }
  // Makes the kept keys missing. They must be the first ones of the list.
  void ForgetKept();
  // Returns the fields of a RangeResponse that follow its keys.
  std::string EncodeTail() const;

  absl::Cord kept;  // Each key is one encoded field.
  uint64_t kept_keys = 0;
  uint64_t missing_keys = 0;
  uint64_t missing_bytes = 0;
  uint64_t unfit_bytes = 0;  // The size of the largest key for which a read had no room.
  std::string last_key;      // The missing keys of an interval begin behind it, unless it is empty.
  bool is_sorted = false;    // A sorted list is kept whole or not at all.

  bool more = false;
  uint64_t count = 0;
  uint64_t revision = 0;          // It is 0 until the first answer tells the current one.
  uint64_t current_revision = 0;  // The keyspace had this revision at the first read.
};

class RangeListing {
 public:
  // [E-7] A transaction that has been decided sees the keys at `revision`, but those in `changed`
  // at the next one.
  struct History {
    uint64_t revision = 0;
    std::vector<storage::v1::KeyspaceInterval> changed;
    uint32_t field = 0;  // The keys get this number in the response.
  };
  // The memory that a read may use.
  struct Room {
    uint64_t bytes = 0;          // This is for further keys.
    uint64_t sorting_bytes = 0;  // This is for all the keys that are being sorted.
    bool measures = false;       // Keys without room are measured. Otherwise they end the page.
  };

  RangeListing(RememberedCounts* counts, uint64_t keyspace, etcdserverpb::RangeRequest request,
               std::optional<History> history = std::nullopt);

  // Either of these may come before the first read. The listing then makes no survey, and its owner
  // takes the keys after each read. That has room for one key at least, if its size is known.
  void DeliverAll() { delivers_ = true; }
  void DeliverMissing(const ListedKeys& surveyed);

  // The listing must not be done. Pass the reply to Add before any other change.
  storage::v1::KeyspaceRead NextRead(const Room& room);
  bool IsNextReadSerializable() const { return request_.serializable() && !under_way_; }
  void Add(KeyspaceReadReply reply);
  // Gives back the memory of the keys that are being sorted. A delivery then finds them again.
  void ForgetSorted();

  bool is_done() const { return error_.has_value() || (has_all_keys_ && sorting_bytes() == 0); }
  // Returns whether the survey keeps no further keys.
  bool only_measures() const { return measures_all_ || result_.missing_keys != 0; }
  uint64_t sorting_bytes() const { return sorted_.has_value() ? sorted_->memory_bytes() : 0; }
  // Returns about how much memory History::changed takes, which each read repeats.
  uint64_t changed_bytes() const { return changed_bytes_; }
  const std::optional<CallResult>& error() const { return error_; }
  const etcdserverpb::RangeRequest& request() const { return request_; }
  // The owner may take or forget the kept keys.
  ListedKeys& result() { return result_; }

 private:
  // Decides how many keys to fetch, whether to sort them, and whether their count is known.
  void Plan();
  void BeginPass();
  void AskForInterval(storage::v1::KeyspacePageRead* page) const;
  void AskForSorted(storage::v1::KeyspacePageRead* page);
  void AddInterval(storage::v1::KeyspaceAnswer* page);
  void AddSorted(const storage::v1::KeyspaceAnswer& page);
  // Adds the keys of a page to the result, as kept or as missing ones.
  void Keep(const storage::v1::KeyspaceAnswer& page);
  // Lets a survey go without sorting if that is expensive and cannot change the list's size.
  void MeasureUnsortedIfBetter();
  void RememberCount();

  RememberedCounts* counts_;  // It is null if no count is to be remembered.
  const uint64_t keyspace_;
  etcdserverpb::RangeRequest request_;
  std::vector<storage::v1::KeyspaceInterval> changed_;
  uint64_t changed_bytes_ = 0;
  uint32_t field_ = etcdserverpb::RangeResponse::kKvsFieldNumber;
  bool delivers_ = false;
  bool measures_all_ = false;
  Room room_;  // It is that of the last read.

  bool under_way_ = false;    // The revision was accepted, so any replica that has it will do.
  bool knows_count_ = false;  // The count comes from a remembered one, or from an earlier pass.
  // A remembered count also includes these keys, which lie before the own ones.
  std::optional<storage::v1::KeyspaceInterval> gap_;
  uint64_t matching_ = 0;

  // A pass over the interval fetches this many keys. Only a sorted list may need several passes.
  uint64_t keys_per_pass_ = 0;
  storage::v1::KeyspaceInterval unread_;
  uint64_t wanted_ = 0;  // The pass is to fetch this many further keys.
  bool has_all_keys_ = false;
  // After its pass, the sorted keys are read again by their names.
  std::optional<SortedKeys> sorted_;
  size_t names_ = 0;  // The last read has named this many. Before a read, it is the limit for that.

  ListedKeys result_;
  std::optional<CallResult> error_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_RANGE_LISTING_H_
