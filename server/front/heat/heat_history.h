// The past load of one store: an hour, a day and a week of columns, with their keys.
//
// Times are milliseconds on the store's boot clock. Columns end at round times of the wall clock,
// which is ahead of the boot clock by `offset_ms`. A column without load takes no memory. The class
// is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_HEAT_HISTORY_H_
#define RASPUTIN_SERVER_FRONT_HEAT_HEAT_HISTORY_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "api/route/router.h"
#include "server/front/heat/key_table.h"
#include "server/front/heat/small_count.h"
#include "server/front/heat/spans.h"
#include "server/front/heat/window.h"

namespace rasputin::server::heat_map {

// The load from one key up to that of the next part. Requests are exact up to 255 and within 0.4%
// above that. Bytes are within 1.6%.
struct StoredPart {
  using Requests = SmallCount<5, 7>;
  using Bytes = SmallCount<6, 5>;
  using Ranges = SmallCount<4, 1>;

  static StoredPart Of(KeyTable::Id key, const Span& load);
  // Returns a span without keys.
  Span Load() const {
    return {{},
            {},
            {Requests::Decode(reads), Requests::Decode(writes), Bytes::Decode(read_bytes),
             Bytes::Decode(written_bytes)},
            Ranges::Decode(ranges)};
  }

  uint64_t key : 13;
  uint64_t ranges : Ranges::kBits;  // This is 0 if there was no load.
  uint64_t reads : Requests::kBits;
  uint64_t writes : Requests::kBits;
  uint64_t read_bytes : Bytes::kBits;
  uint64_t written_bytes : Bytes::kBits;
};
static_assert(sizeof(StoredPart) == 8);

struct StoredColumn {
  int64_t start_ms = 0;
  int64_t end_ms = 0;
  std::vector<StoredPart> parts;  // They are as Condense returns them.
};

class HeatHistory {
 public:
  // The router must outlive the object.
  HeatHistory(const api::Router* router, int64_t now_ms, int64_t offset_ms);

  // These are the bounds of the column that is being counted.
  int64_t open_since_ms() const { return tiers_[0].open_since_ms; }
  int64_t due_ms() const { return tiers_[0].due_ms; }
  // Ends that column with the result of Condense, and begins the one that holds `now_ms`. The time
  // must not be before due_ms().
  void Close(int64_t now_ms, int64_t offset_ms, const std::vector<Span>& parts);

  // Returns from when on this resolution has forgotten nothing.
  int64_t KnownSince(size_t resolution) const { return tiers_[resolution].known_since_ms; }
  // Returns the columns of a resolution that end after `since_ms`, followed by the finer ones that
  // it does not contain yet. They are valid until the next Close.
  std::vector<const StoredColumn*> Columns(size_t resolution, int64_t since_ms) const;
  const KeyTable& keys() const { return keys_; }

 private:
  struct Tier {
    int64_t known_since_ms = 0;
    int64_t open_since_ms = 0;
    int64_t due_ms = 0;
    std::deque<StoredColumn> columns;
  };

  // Makes the open column of a resolution from the finer ones.
  void RollUp(size_t resolution);
  void Append(size_t resolution, int64_t end_ms, const std::vector<Span>& parts);
  void Reopen(size_t resolution, int64_t now_ms, int64_t offset_ms);
  // Frees at least a quarter of the key table. Parts that lose a key move to a neighbouring one.
  void ThinOutKeys(int64_t now_ms);
  // Returns by id how much the picture would lose with each key. Unused keys have 0.
  std::vector<double> WorthOfKeys(int64_t now_ms) const;

  const api::Router* const router_;
  std::array<Tier, kResolutions.size()> tiers_;
  KeyTable keys_;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_HEAT_HISTORY_H_
