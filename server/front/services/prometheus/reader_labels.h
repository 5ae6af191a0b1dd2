// Takes those labels off stored series that the reading Prometheus does not have in its own.
//
// Prometheus adds its external labels only to what it writes. If they came back, it would see each
// series twice. A query keeps such a label if it selects only series that have it, because none of
// the reader's own then matches. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_READER_LABELS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_READER_LABELS_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "prometheus/remote.pb.h"
#include "server/front/services/prometheus/metric_names.h"
#include "server/front/services/prometheus/selector.h"

namespace rasputin::server {

class ReaderLabels {
 public:
  // Takes the matchers of the labels that it hides out of the query, since those must judge what is
  // left of a series. The error is INVALID_ARGUMENT.
  static absl::StatusOr<ReaderLabels> Make(const prometheus::ReadOptions& options,
                                           prometheus::Query* query);

  // Returns whether the reader is one of a pair, and so has a copy of its own in its storage.
  bool IsOfPair() const { return external_.contains(replica_label_); }
  // These take a result of LabelSetKey. The first returns the rank of the series among its copies,
  // which is UTF-8 and least for the reader's own. The second judges it by those matchers.
  std::string Hide(std::string* key) const;
  bool Admits(absl::string_view key) { return !matchers_.has_value() || matchers_->Admits(key); }

 private:
  LabelSet external_;
  std::string replica_label_;
  std::optional<Selector> matchers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_READER_LABELS_H_
