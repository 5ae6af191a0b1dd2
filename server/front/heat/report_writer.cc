// See report_writer.h.

#include "server/front/heat/report_writer.h"

#include <algorithm>

#include "api/route/full_key.h"
#include "server/front/heat/reported_part.h"

namespace rasputin::server::heat_map {
namespace {

static_assert(KeyTable::kKeysMax + kPartsMax <= ReportedPart::kKeysMax);

double CountOf(admin::v1::HeatMeasure measure, const Counts& counts) {
  switch (measure) {
    case admin::v1::HEAT_MEASURE_READS:
      return counts[0];
    case admin::v1::HEAT_MEASURE_WRITES:
      return counts[1];
    case admin::v1::HEAT_MEASURE_READ_BYTES:
      return counts[2];
    case admin::v1::HEAT_MEASURE_WRITTEN_BYTES:
      return counts[3];
    default:
      return counts[0] + counts[1];
  }
}

}  // namespace

ReportWriter::ReportWriter(const admin::v1::GetHeatMapRequest& request, int64_t offset_ms,
                           const KeyTable* keys, heat::v1::HeatReport* report)
    : measure_(request.measure()),
      first_key_(request.collection_id() == 0 ? EndOfCollection(api::kMetaCollectionId)
                                              : api::KeyPrefix(request.collection_id())),
      end_key_(
          EndOfCollection(request.collection_id() == 0 ? UINT64_MAX : request.collection_id())),
      offset_ms_(offset_ms),
      keys_(keys),
      report_(report),
      index_of_(KeyTable::kKeysMax, kNoIndex) {}

template <typename Part, typename KeyOf, typename IndexOf, typename LoadOf>
void ReportWriter::AddColumn(int64_t start_ms, int64_t end_ms, const std::vector<Part>& parts,
                             const KeyOf& key_of, const IndexOf& index_of, const LoadOf& load_of) {
  if (parts.empty() || end_ms <= start_ms || start_ms + offset_ms_ < 0) return;
  const auto first =
      std::partition_point(parts.begin() + 1, parts.end(),
                           [&](const Part& part) { return key_of(part) <= first_key_; }) -
      1;
  const auto last = std::partition_point(first, parts.end() - 1,
                                         [&](const Part& part) { return key_of(part) < end_key_; });
  heat::v1::ReportedColumn* column = nullptr;
  bool in_gap = true;
  for (auto part = first; part <= last; ++part) {
    const Span& load = load_of(*part);
    const double count = part == last ? 0 : CountOf(measure_, load.counts);
    if (count == 0 && in_gap) continue;
    in_gap = count == 0;
    if (column == nullptr) {
      column = report_->add_columns();
      column->set_start_ms(static_cast<uint64_t>(start_ms + offset_ms_));
      column->set_duration_ms(static_cast<uint32_t>(end_ms - start_ms));
      column->mutable_parts()->Reserve(static_cast<int>(last - part) + 1);
    }
    column->add_parts(ReportedPart{index_of(*part), count}.Encode());
  }
}

void ReportWriter::Add(const StoredColumn& column) {
  AddColumn(
      column.start_ms, column.end_ms, column.parts,
      [this](StoredPart part) { return keys_->Get(part.key); },
      [this](StoredPart part) {
        uint16_t& index = index_of_[part.key];
        if (index == kNoIndex) index = AddKey(keys_->Get(part.key));
        return index;
      },
      [](StoredPart part) { return part.Load(); });
}

void ReportWriter::Add(int64_t start_ms, int64_t end_ms, const std::vector<Span>& parts) {
  AddColumn(
      start_ms, end_ms, parts, [](const Span& part) { return part.start; },
      [this](const Span& part) { return AddKey(part.start); },
      [](const Span& part) { return part; });
}

uint16_t ReportWriter::AddKey(absl::string_view key) {
  report_->mutable_keys()->push_back(static_cast<char>(key.size()));
  report_->mutable_keys()->append(key.data(), key.size());
  return keys_added_++;
}

}  // namespace rasputin::server::heat_map
