// Turns the attributes of OTLP into labels, and into the hashes that tell streams apart [C-21].
//
// The hashes are stored, so they must never change. They do not depend on the order of attributes.
// Errors are INVALID_ARGUMENT. The classes are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_LABELS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_LABELS_H_

#include <cstdint>
#include <list>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::server {

// An UpDownCounter is stored with this unit instead of `1`, which would make it a ratio.
inline constexpr char kCountedUnit[] = "{1}";

uint64_t MixIntoHash(uint64_t hash, uint64_t number);
uint64_t MixIntoHash(uint64_t hash, absl::string_view bytes);

bool HasEarlierName(const api::LabelViews::value_type& a, const api::LabelViews::value_type& b);
// Labels with one name keep their order.
void SortByName(api::LabelViews* labels);

// With this attribute of its resource, a sender says that all its first totals are new [C-21]. It
// is neither a label nor part of a stream, or adding it would count the sender's past again.
inline constexpr absl::string_view kCountFirstTotals = "rasputin.count_first_totals";

// Says which attributes of a resource become labels.
class ResourceChoice {
 public:
  explicit ResourceChoice(const type::v1::CollectionOptions& options);

  bool Has(absl::string_view name) const;

 private:
  std::vector<std::string> patterns_;
};

// The attributes of a resource, a scope or a point. They point into the bytes that were read.
class OtlpAttributes {
 public:
  // Says how values are written that are no strings. Prometheus writes lists and maps as JSON.
  enum class Texts : uint8_t { kPlain, kJson };

  OtlpAttributes() = default;
  explicit OtlpAttributes(Texts form) : form_(form) {}

  void Clear();
  // Takes an encoded KeyValue. Returns false if it is malformed.
  [[nodiscard]] bool Add(absl::string_view key_value);
  // Takes those in one field of a message, after Clear.
  absl::Status Read(absl::string_view message, uint32_t field);

  // They are in the order of the message.
  const api::LabelViews& labels() const { return labels_; }
  uint64_t hash() const { return hash_; }
  // It leaves out kCountFirstTotals.
  uint64_t identity_hash() const { return hash_ - request_hash_; }

 private:
  Texts form_ = Texts::kPlain;
  api::LabelViews labels_;
  std::list<std::string> texts_;  // The values that were no strings.
  uint64_t hash_ = 0;
  uint64_t request_hash_ = 0;  // The part of `hash_` that kCountFirstTotals has added.
};

// Parsing a point or a resource can take fifty times its size.
inline constexpr size_t kOtlpPartBytesMax = 256 << 10;
absl::Status MalformedOtlpPart();

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_LABELS_H_
