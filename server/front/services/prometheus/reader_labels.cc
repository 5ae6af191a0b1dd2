// See reader_labels.h.

#include "server/front/services/prometheus/reader_labels.h"

#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/series.h"

namespace rasputin::server {

absl::StatusOr<ReaderLabels> ReaderLabels::Make(const prometheus::ReadOptions& options,
                                                prometheus::Query* query) {
  ReaderLabels reader;
  reader.replica_label_ = options.replica_label();
  for (const prometheus::Label& label : options.external_labels())
    reader.external_[label.name()] = label.value();
  if (reader.external_.size() > api::kLabelsMax || reader.external_.contains(kNameLabel) ||
      reader.replica_label_ == kNameLabel) {
    return absl::InvalidArgumentError(
        absl::StrCat("name at most ", api::kLabelsMax, " external labels, and not ", kNameLabel));
  }
  std::set<std::string> names = {reader.replica_label_};
  for (const auto& label : reader.external_) names.insert(label.first);
  prometheus::Query of_hidden;
  for (const std::string& name : names) {
    prometheus::Query of_name;
    prometheus::Query others;
    for (const prometheus::LabelMatcher& matcher : query->matchers())
      *(matcher.name() == name ? of_name : others).add_matchers() = matcher;
    if (of_name.matchers().empty()) continue;
    absl::StatusOr<Selector> selector = Selector::Make(of_name);
    if (!selector.ok()) return selector.status();
    if (selector->Admits(LabelSetKey({}))) {
      of_hidden.MergeFrom(of_name);
      query->mutable_matchers()->Swap(others.mutable_matchers());
    } else {
      reader.external_.erase(name);
      if (name == reader.replica_label_) reader.replica_label_.clear();
    }
  }
  if (of_hidden.matchers().empty()) return reader;
  absl::StatusOr<Selector> matchers = Selector::Make(of_hidden);
  if (!matchers.ok()) return matchers.status();
  reader.matchers_ = *std::move(matchers);
  return reader;
}

std::string ReaderLabels::Hide(std::string* key) const {
  if (external_.empty() && replica_label_.empty()) return "";
  LabelSet labels = StoredLabels(*key);
  for (const auto& [name, value] : external_) {
    const auto label = labels.find(name);
    if (label != labels.end() && label->second == value) labels.erase(label);
  }
  auto replica = labels.extract(replica_label_);
  *key = LabelSetKey(labels);
  return replica.empty() ? "" : std::move(replica.mapped());
}

}  // namespace rasputin::server
