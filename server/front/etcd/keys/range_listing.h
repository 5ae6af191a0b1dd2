// Reads the keys that a RangeRequest asks for, page by page at one revision [E-10].
//
// It counts, filters, sorts and limits as etcd does. It does not check the request or the rights.
// The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_KEYS_RANGE_LISTING_H_
#define RASPUTIN_SERVER_FRONT_ETCD_KEYS_RANGE_LISTING_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/etcd/keys/answer_share.h"
#include "server/front/etcd/keys/key_reads.h"
#include "server/front/etcd/keys/sorted_keys.h"
#include "server/front/etcd/link/keyspaces.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// Returns `message` as an encoded field.
absl::Cord EnclosedInField(uint32_t field, absl::Cord message);
// Turns an encoded RangeResponse into a page of RangeStream.
absl::Cord AsRangeStreamPage(absl::Cord response);

struct ListedKeys {
  // Returns an encoded RangeResponse that begins with the encoded field `header`.
  absl::Cord ToResponse(absl::string_view header) const;

  absl::Cord keys;  // Each key is one encoded field.
  uint64_t count = 0;
  bool more = false;
  uint64_t current_revision = 0;  // The keyspace had this revision at the first read.
};

class RangeListing : private FrontContext {
 public:
  // [E-7] A transaction that has been decided sees the keys at `revision`, but those in `changed`
  // at the next one.
  struct History {
    uint64_t revision = 0;
    std::vector<storage::v1::KeyspaceInterval> changed;
    uint32_t field = 0;  // The keys get this number in the response.
  };

  RangeListing(KeyReads* reads, const KeyCall& call, etcdserverpb::RangeRequest request,
               std::optional<History> history = std::nullopt);

  // Reads all that is not read yet.
  Task<KeyspaceReply<ListedKeys>> List();
  // Does the same, but writes the keys of each step to the call, and waits for its client. The
  // result has only the keys of the last step.
  Task<KeyspaceReply<ListedKeys>> Stream();

  // Most ranges have one page, and are too frequent to pay for a task each. If a listing begins
  // with its keys, its owner may read the first page and pass it to AddKeys. List is only needed if
  // the listing is not complete then.
  bool begins_with_keys() const { return !gap_.has_value(); }
  void ReadFirstKeys(const ClockReading& now, Keyspaces::Then<storage::v1::KeyspaceAnswer> then);
  void AddKeys(KeyspaceReadReply reply);
  bool is_complete() const { return !error_.has_value() && has_all_keys_ && !HasSortedKeys(); }
  KeyspaceReply<ListedKeys> TakeResult();

  const KeyCall& call() const { return call_; }
  const etcdserverpb::RangeRequest& request() const { return request_; }
  // Returns whether the listing has failed because its revision is gone.
  bool was_swept() const { return was_swept_; }

 private:
  using Pairs = google::protobuf::RepeatedPtrField<std::string>;  // Encoded mvccpb.KeyValues.

  // Decides how many keys to fetch, whether to sort them, and whether their count is known.
  void Plan();
  // These are the steps of List. Each of them stops at an error.
  Task<> CountGap();
  Task<> ReadKeys();
  Task<> HandOutSorted();
  Task<> ReadValues(std::vector<std::string> keys);
  // Writes the keys that a stream has gathered, and waits until its client has taken them.
  Task<> Flush();

  storage::v1::KeyspaceRead NewRead() const;
  storage::v1::KeyspaceRead NewReadOfKeys() const;
  bool IsNextReadSerializable() const { return request_.serializable() && !under_way_; }
  Task<KeyspaceReadReply> Read(storage::v1::KeyspaceRead read);
  // Takes the revision from the first reply. Returns false if the read has failed.
  bool Accept(const KeyspaceReadReply& reply);
  void RememberCount();
  bool HasSortedKeys() const { return sorted_.has_value() && !sorted_->empty(); }
  Pairs TakeSorted();
  void AddToResult(const Pairs& pairs);
  // Adjusts the share to what the listing holds, and fails if there is no memory for that.
  void ResizeShare();
  void Fail(CallResult error);

  KeyReads* const reads_;
  const KeyCall call_;
  const etcdserverpb::RangeRequest request_;
  std::vector<storage::v1::KeyspaceInterval> changed_;
  uint32_t field_ = etcdserverpb::RangeResponse::kKvsFieldNumber;
  bool streams_ = false;
  AnswerShare share_;

  uint64_t revision_ = 0;     // It is 0 until the first answer tells the current one.
  bool under_way_ = false;    // The revision was accepted, so any replica that has it will do.
  bool knows_count_ = false;  // The count comes from a remembered one.
  // That count also includes these keys, which lie before the own ones.
  std::optional<storage::v1::KeyspaceInterval> gap_;
  storage::v1::KeyspaceInterval unread_;
  uint64_t wanted_ = 0;  // So many further keys are to be fetched.
  uint64_t matching_ = 0;
  bool has_all_keys_ = false;
  std::string last_key_;  // The last key that a limited listing has fetched.
  std::optional<SortedKeys> sorted_;
  bool reads_values_last_ = false;  // The keys are sorted without their values.

  ListedKeys result_;
  std::optional<CallResult> error_;
  bool was_swept_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_KEYS_RANGE_LISTING_H_
