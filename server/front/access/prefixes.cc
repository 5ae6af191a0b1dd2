// See prefixes.h.

#include "server/front/access/prefixes.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/route/prefix.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::server {
namespace {

// The numbers of the fields by which one kind of request gives intervals. A number of 0 is none.
struct IntervalFields {
  const char* request = "";
  const char* bounds = "`start` or `end`";
  uint32_t list = 0;   // Each message in this field has an interval. Otherwise the request has one.
  uint32_t start = 0;  // It is a field of that message.
  uint32_t inner = 0;  // The following fields lie in this field of it.
  uint32_t end = 0;
  uint32_t to_end = 0;
  uint32_t prefix = 0;
  // Its parser refuses a prefix. Protobuf's takes one, even from some bytes that are malformed.
  bool has_own_parser = false;
};

constexpr IntervalFields kScanIntervals = {.request = "ScanRequest",
                                           .start = kv::v1::ScanRequest::kStartFieldNumber,
                                           .end = kv::v1::ScanRequest::kEndFieldNumber,
                                           .prefix = kv::v1::ScanRequest::kPrefixFieldNumber,
                                           .has_own_parser = true};
constexpr IntervalFields kCommitIntervals = {
    .request = "CommitRequest",
    .bounds = "`key` or `end`",
    .list = txn::v1::CommitRequest::kComparisonsFieldNumber,
    .start = txn::v1::Comparison::kKeyFieldNumber,
    .inner = txn::v1::Comparison::kIntervalFieldNumber,
    .end = txn::v1::IntervalContent::kEndFieldNumber,
    .prefix = txn::v1::IntervalContent::kPrefixFieldNumber,
    .has_own_parser = true};
constexpr IntervalFields kSnapshotIntervals = {
    .request = "SnapshotRequest",
    .list = txn::v1::SnapshotRequest::kIntervalsFieldNumber,
    .start = txn::v1::Interval::kStartFieldNumber,
    .end = txn::v1::Interval::kEndFieldNumber,
    .prefix = txn::v1::Interval::kPrefixFieldNumber};
constexpr IntervalFields kSubscribeIntervals = {
    .request = "SubscribeRequest",
    .start = change::v1::SubscribeRequest::kStartFieldNumber,
    .end = change::v1::SubscribeRequest::kEndFieldNumber,
    .prefix = change::v1::SubscribeRequest::kPrefixFieldNumber};
constexpr IntervalFields kDeletedIntervals = {
    .request = "DeleteIntervalRequest",
    .start = kv::v1::DeleteIntervalRequest::kStartFieldNumber,
    .end = kv::v1::DeleteIntervalRequest::kEndFieldNumber,
    .prefix = kv::v1::DeleteIntervalRequest::kPrefixFieldNumber};
constexpr IntervalFields kSubscriberIntervals = {
    .request = "CreateSubscriberRequest",
    .start = change::v1::CreateSubscriberRequest::kStartFieldNumber,
    .end = change::v1::CreateSubscriberRequest::kEndFieldNumber,
    .prefix = change::v1::CreateSubscriberRequest::kPrefixFieldNumber};
constexpr IntervalFields kWatchIntervals = {.request = "WatchRequest",
                                            .bounds = "`key`, `end` or `to_end`",
                                            .start = change::v1::WatchRequest::kKeyFieldNumber,
                                            .end = change::v1::WatchRequest::kEndFieldNumber,
                                            .to_end = change::v1::WatchRequest::kToEndFieldNumber,
                                            .prefix = change::v1::WatchRequest::kPrefixFieldNumber};

const IntervalFields* IntervalFieldsOf(Demand demand) {
  switch (demand) {
    case Demand::kScan:
      return &kScanIntervals;
    case Demand::kCommit:
      return &kCommitIntervals;
    case Demand::kSnapshot:
      return &kSnapshotIntervals;
    case Demand::kSubscribe:
      return &kSubscribeIntervals;
    case Demand::kDeleteInterval:
      return &kDeletedIntervals;
    case Demand::kCreateSubscriber:
      return &kSubscriberIntervals;
    case Demand::kWatch:
      return &kWatchIntervals;
    default:
      return nullptr;
  }
}

// Counts the fields `prefix` behind the fields `outer` and `inner`. Returns false if the bytes on
// that way are malformed.
bool CountPrefixes(kv::WireReader fields, uint32_t outer, uint32_t inner, uint32_t prefix,
                   uint64_t* count) {
  if (outer == 0) std::swap(outer, inner);
  while (fields.Next()) {
    if (fields.type() != kv::WireType::kBytes) continue;
    if (outer == 0 && fields.field() == prefix) ++*count;
    if (fields.field() == outer && !CountPrefixes(fields.Message(), inner, 0, prefix, count))
      return false;
  }
  return fields.ok();
}

// Rewrites a request that is not malformed. It copies the fields that it does not understand, and
// leaves it to the parsers to refuse them.
class PrefixExpansion {
 public:
  explicit PrefixExpansion(const IntervalFields& fields) : fields_(fields) {}

  std::string Request(absl::string_view request) {
    if (fields_.list == 0) return Interval(request);
    std::string out;
    for (api::FlatFields field(request); field.Next();) {
      if (field.tag() == api::BytesTag(fields_.list)) {
        AppendMessage(fields_.list, Interval(field.bytes()), &out);
      } else {
        absl::StrAppend(&out, field.encoded());
      }
    }
    return out;
  }

  const absl::Status& status() const { return status_; }

 private:
  static void AppendMessage(uint32_t field, const std::string& message, std::string* out) {
    kv::AppendBytesHeader(field, message.size(), out);
    out->append(message);
  }

  std::string Interval(absl::string_view message) {
    prefix_.reset();
    std::string out;
    if (fields_.inner == 0) {
      out = ReplacePrefix(message);
    } else {
      for (api::FlatFields field(message); field.Next();) {
        if (field.tag() == api::BytesTag(fields_.inner)) {
          AppendMessage(fields_.inner, ReplacePrefix(field.bytes()), &out);
        } else {
          absl::StrAppend(&out, field.encoded());
        }
      }
    }
    if (prefix_.value_or("").empty()) return out;
    out = Without(api::BytesTag(fields_.start), out);
    kv::AppendBytesField(fields_.start, *prefix_, &out);
    return out;
  }

  // Moves the prefix to `prefix_`, and puts the end of its interval into its place.
  std::string ReplacePrefix(absl::string_view message) {
    std::string out;
    absl::string_view prefix;
    for (api::FlatFields field(message); field.Next();) {
      if (field.tag() != api::BytesTag(fields_.prefix)) {
        absl::StrAppend(&out, field.encoded());
        continue;
      }
      if (prefix_.has_value()) Refuse("is given more than once for one interval: give it once");
      prefix_ = prefix = field.bytes();
    }
    if (prefix.empty()) return out;
    out = Without(api::BytesTag(fields_.end), out);
    if (fields_.to_end != 0) out = Without(api::NumberTag(fields_.to_end), out);
    const std::string end = api::EndOfPrefix(std::string(prefix));
    kv::AppendBytesField(fields_.end, end, &out);
    if (end.empty() && fields_.to_end != 0) kv::AppendNumberField(fields_.to_end, 1, &out);
    return out;
  }

  // Some stubs send a bound although it is empty.
  std::string Without(uint64_t bound_tag, absl::string_view message) {
    std::string out;
    for (api::FlatFields field(message); field.Next();) {
      if (field.tag() != bound_tag) {
        absl::StrAppend(&out, field.encoded());
      } else if (field.number() != 0) {
        Refuse(absl::StrCat("is combined with ", fields_.bounds,
                            ": give either the prefix or the bounds"));
      }
    }
    return out;
  }

  void Refuse(absl::string_view why) {
    if (status_.ok())
      status_ =
          absl::InvalidArgumentError(absl::StrCat("`prefix` of a ", fields_.request, " ", why));
  }

  const IntervalFields& fields_;
  std::optional<absl::string_view> prefix_;  // It belongs to the present interval.
  absl::Status status_;
};

}  // namespace

absl::Status ExpandPrefixes(Demand demand, absl::Cord* request) {
  const IntervalFields* fields = IntervalFieldsOf(demand);
  if (fields == nullptr) return absl::OkStatus();
  uint64_t count = 0;
  if (!CountPrefixes(kv::WireReader(*request), fields->list, fields->inner, fields->prefix,
                     &count)) {
    if (fields->has_own_parser) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat("the bytes are not a ", fields->request,
                                                   ": check that client and server agree on the "
                                                   "protos"));
  }
  if (count == 0) return absl::OkStatus();
  PrefixExpansion expansion(*fields);
  std::string expanded = expansion.Request(request->Flatten());
  if (expansion.status().ok()) *request = std::move(expanded);
  return expansion.status();
}

}  // namespace rasputin::server
