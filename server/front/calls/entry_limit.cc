// See entry_limit.h.

#include "server/front/calls/entry_limit.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "api/wire/cord_fields.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/wire_format.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kEntryBytesMin = 2;
constexpr int64_t kNumbersPerEntry = 16;
constexpr int kEntryDepthMax = 100;  // Protobuf reads no deeper.
// Labels, samples and points that mean anything have at least this size on average.
constexpr uint64_t kMetricsEntryBytes = 4;

struct LargerEntryLimit {
  const char* request;
  uint64_t entries_max;
  bool grows_with_size;
};

constexpr LargerEntryLimit kLargerEntryLimits[] = {
    // The options of a keyspace allow up to 524,288 comparisons and operations.
    {"etcdserverpb.TxnRequest", 600'000, false},
    // These two are read in place and in portions, so their entries only cost time.
    {"opentelemetry.proto.collector.metrics.v1.ExportMetricsServiceRequest", 1 << 20, true},
    {"prometheus.WriteRequest", 1 << 20, true},
};

// Only their bytes limit the headers of a record, because nodes never parse them.
bool IsKeptAsBytes(const google::protobuf::Descriptor& type) {
  return type.full_name() == "rasputin.log.v1.Record" ||
         type.full_name() == "rasputin.txn.v1.LogAppend.Record";
}

class EntryCounter {
 public:
  using Descriptor = google::protobuf::Descriptor;
  using FieldDescriptor = google::protobuf::FieldDescriptor;

  explicit EntryCounter(uint64_t entries_max)
      : numbers_left_(static_cast<int64_t>(entries_max) * kNumbersPerEntry) {}

  // Names the place at which the limit was exceeded. It is empty until then.
  const std::string& excess() const { return excess_; }

  void Walk(const Descriptor& type, api::CordFields fields, uint64_t bytes, int depth) {
    uint64_t seen = 0;
    while (excess_.empty() && depth <= kEntryDepthMax && fields.Next()) {
      const FieldDescriptor* const field = type.FindFieldByNumber(static_cast<int>(fields.field()));
      const bool is_bytes = fields.type() == api::WireType::kBytes;
      if (field != nullptr && field->is_packable() && (is_bytes || Fits(*field, fields))) {
        if (!Spend(is_bytes ? std::max<uint64_t>(fields.span().size, 1) : 1)) Blame(*field);
      } else if (field == nullptr || !Fits(*field, fields)) {
        if (!Spend(kNumbersPerEntry)) excess_ = absl::StrCat("unknown fields of ", type.name());
      } else {
        const uint64_t bit = uint64_t{1} << field->index() % 64;
        if ((field->is_repeated() || (seen & bit) != 0) && !Spend(kNumbersPerEntry)) Blame(*field);
        seen |= bit;
        const Descriptor* const inner = field->message_type();
        if (inner != nullptr && !IsKeptAsBytes(*inner))
          Walk(*inner, fields.Message(), fields.span().size, depth + 1);
      }
    }
    // Protobuf reads some bytes that are malformed here, such as groups. So the worst is assumed.
    if (!excess_.empty() || (fields.ok() && depth <= kEntryDepthMax)) return;
    if (!Spend(bytes / kEntryBytesMin * kNumbersPerEntry))
      excess_ = absl::StrCat("malformed bytes of ", type.name());
  }

 private:
  static bool Fits(const FieldDescriptor& field, const api::CordFields& given) {
    return static_cast<int>(given.type()) ==
           google::protobuf::internal::WireFormat::WireTypeForFieldType(field.type());
  }
  bool Spend(uint64_t numbers) { return (numbers_left_ -= static_cast<int64_t>(numbers)) >= 0; }
  void Blame(const FieldDescriptor& field) {
    excess_ = absl::StrCat(field.containing_type()->name(), ".", field.name());
  }

  int64_t numbers_left_;
  std::string excess_;
};

}  // namespace

EntryLimit::EntryLimit(absl::string_view path) {
  const auto* const method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
      absl::StrReplaceAll(absl::StripPrefix(path, "/"), {{"/", "."}}));
  if (method == nullptr) return;
  type_ = method->input_type();
  for (const LargerEntryLimit& larger : kLargerEntryLimits) {
    if (type_->full_name() != larger.request) continue;
    entries_max_ = larger.entries_max;
    grows_with_size_ = larger.grows_with_size;
  }
  unread_bytes_max_ = entries_max_ * kEntryBytesMin;
}

absl::Status EntryLimit::Count(const absl::Cord& request) const {
  const uint64_t entries_max =
      std::max<uint64_t>(entries_max_, grows_with_size_ ? request.size() / kMetricsEntryBytes : 0);
  EntryCounter counter(entries_max);
  counter.Walk(*type_, api::CordFields(request), request.size(), /*depth=*/0);
  if (counter.excess().empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the lists of the request have over ", entries_max, " entries, counting ",
                   counter.excess(), ": divide it into smaller requests; not executed"));
}

}  // namespace rasputin::server
