// See rows.h.

#include "server/front/heat/rows.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <string>

#include "api/route/full_key.h"
#include "server/front/heat/cuts.h"

namespace rasputin::server::heat_map {
namespace {

// This part of a row's mass comes from its number of ranges, so that quiet keys get rows too.
constexpr double kMassOfRanges = 0.25;

// Has an entry for each slice.
struct SliceProfile {
  std::vector<double> load;      // It is summed over all columns.
  std::vector<double> contrast;  // It is the highest of any column; see Piece.
};

SliceProfile ProfileOf(const KeyAxis& keys, const TimeAxis& times) {
  const size_t size = keys.slices() + 1;
  SliceProfile profile{std::vector<double>(size), std::vector<double>(size)};
  // These hold how the load for each range, and the number of parts, change at each slice.
  std::vector<double> steps(size);
  std::vector<double> all_steps(size);
  std::vector<int64_t> part_steps(size);
  std::vector<SliceLoad> loads;
  for (const std::vector<ColumnShare>& shares : times.shares()) {
    for (const ColumnShare& share : shares) {
      keys.Loads(share.report, *share.column, &loads);
      for (const SliceLoad& load : loads) {
        const double density = load.count * share.per_second / keys.Ranges(load.begin, load.end);
        steps[load.begin] += density;
        steps[load.end] -= density;
        ++part_steps[load.begin];
        --part_steps[load.end];
      }
    }
    for (size_t slice = 0; slice < size; ++slice) {
      profile.contrast[slice] = std::max(profile.contrast[slice], std::abs(steps[slice]));
      all_steps[slice] += steps[slice];
      steps[slice] = 0;
    }
  }
  double density = 0;
  int64_t parts = 0;
  for (size_t slice = 0; slice < keys.slices(); ++slice) {
    parts += part_steps[slice];
    // Errors of rounding must neither look like load nor hide it.
    density = parts == 0 ? 0 : std::max(1e-9, density + all_steps[slice]);
    profile.load[slice] = density * keys.Ranges(slice, slice + 1);
  }
  return profile;
}

struct CollectionHeat {
  RowSlices slices;
  double load = 0;
};

// Returns the collections asked for that exist or had load, in key order.
std::vector<CollectionHeat> ListCollections(uint64_t wanted, const KeyAxis& keys,
                                            const SliceProfile& profile) {
  std::vector<CollectionHeat> collections;
  for (size_t slice = 0; slice < keys.slices();) {
    const uint64_t id = api::CollectionOf(keys.key(slice));
    CollectionHeat collection{{slice, slice}};
    for (; slice < keys.slices() && api::CollectionOf(keys.key(slice)) == id; ++slice) {
      collection.load += profile.load[slice];
    }
    collection.slices.end = slice;
    if (IsShown(wanted, id) && (collection.load > 0 || keys.InDirectory(id))) {
      collections.push_back(collection);
    }
  }
  return collections;
}

// Each collection needs a row. The busiest come first, and idle ones leave half of the rows to them
// if those can use them.
void LimitCollections(size_t rows_max, std::vector<CollectionHeat>* collections) {
  std::stable_sort(
      collections->begin(), collections->end(),
      [](const CollectionHeat& a, const CollectionHeat& b) { return a.load > b.load; });
  size_t busy = 0;
  size_t cuts_wanted = 0;
  for (const CollectionHeat& collection : *collections) {
    if (collection.load == 0) break;
    ++busy;
    cuts_wanted += collection.slices.end - collection.slices.begin - 1;
  }
  const size_t shown = busy > rows_max
                           ? rows_max - std::min(cuts_wanted, rows_max / 4)
                           : std::max(busy, rows_max - std::min(cuts_wanted, rows_max / 2));
  collections->resize(std::min(shown, collections->size()));
  std::sort(collections->begin(), collections->end(),
            [](const CollectionHeat& a, const CollectionHeat& b) {
              return a.slices.begin < b.slices.begin;
            });
}

std::string ShownKey(absl::string_view key) { return std::string(api::UserKeyOf(Shorten(key))); }

// The small factor keeps an error of rounding from raising a whole number.
uint32_t RoundCellUp(double per_second) {
  return static_cast<uint32_t>(std::min<double>(UINT32_MAX, std::ceil(per_second * (1 - 1e-12))));
}

}  // namespace

std::vector<RowSlices> ChooseRows(const admin::v1::GetHeatMapRequest& request, const KeyAxis& keys,
                                  const TimeAxis& times) {
  const size_t rows_max = request.rows() == 0 ? 32 : std::min(request.rows(), 128u);
  const SliceProfile profile = ProfileOf(keys, times);
  std::vector<CollectionHeat> collections = ListCollections(request.collection_id(), keys, profile);
  LimitCollections(rows_max, &collections);
  double load = 0;
  double ranges = 0;
  for (const CollectionHeat& collection : collections) {
    load += collection.load;
    ranges += keys.Ranges(collection.slices.begin, collection.slices.end);
  }
  std::vector<Piece> pieces;
  std::vector<size_t> slices;  // Has the slice of each piece.
  for (const CollectionHeat& collection : collections) {
    for (size_t slice = collection.slices.begin; slice < collection.slices.end; ++slice) {
      const double of_load = load > 0 ? profile.load[slice] / load : 0;
      const double of_ranges = keys.Ranges(slice, slice + 1) / ranges;
      pieces.push_back({(1 - kMassOfRanges) * of_load + kMassOfRanges * of_ranges,
                        profile.contrast[slice], slice == collection.slices.begin});
      slices.push_back(slice);
    }
  }
  std::vector<size_t> cuts = ChooseCuts(pieces, rows_max);
  cuts.push_back(pieces.size());
  std::vector<RowSlices> rows;
  for (size_t i = 0; i + 1 < cuts.size(); ++i) {
    rows.push_back({slices[cuts[i]], slices[cuts[i + 1] - 1] + 1});
  }
  return rows;
}

size_t FirstRowBeyond(const std::vector<RowSlices>& rows, size_t slice) {
  const auto row = std::partition_point(rows.begin(), rows.end(),
                                        [slice](const RowSlices& one) { return one.end <= slice; });
  return static_cast<size_t>(row - rows.begin());
}

void AddRows(const std::vector<RowSlices>& rows, const KeyAxis& keys, const TimeAxis& times,
             admin::v1::GetHeatMapResponse* map) {
  for (const RowSlices& slices : rows) {
    admin::v1::HeatRow* row = map->add_rows();
    row->set_collection_id(api::CollectionOf(keys.key(slices.begin)));
    row->set_start_key(ShownKey(keys.key(slices.begin)));
    if (keys.key(slices.end) != EndOfCollection(row->collection_id())) {
      row->set_end_key(ShownKey(keys.key(slices.end)));
    }
  }
  std::vector<SliceLoad> loads;
  for (const std::vector<ColumnShare>& shares : times.shares()) {
    std::vector<double> cells(rows.size());
    for (const ColumnShare& share : shares) {
      keys.Loads(share.report, *share.column, &loads);
      for (const SliceLoad& load : loads) {
        const double density = load.count * share.per_second / keys.Ranges(load.begin, load.end);
        for (size_t r = FirstRowBeyond(rows, load.begin);
             r < rows.size() && rows[r].begin < load.end; ++r) {
          cells[r] += density * keys.Ranges(std::max<size_t>(rows[r].begin, load.begin),
                                            std::min<size_t>(rows[r].end, load.end));
        }
      }
    }
    for (size_t r = 0; r < rows.size(); ++r) {
      map->mutable_rows(static_cast<int>(r))->add_per_second(RoundCellUp(cells[r]));
    }
  }
}

}  // namespace rasputin::server::heat_map
