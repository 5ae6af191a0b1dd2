// See abandoned_fill.h.

#include "client/cli/backup/abandoned_fill.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

#include "api/restores/restore_note.h"

namespace rasputin::client::backup {

type::v1::CollectionOptions OptionsAfterFill(type::v1::CollectionOptions options) {
  api::RestoreNote note = api::RestoreNote::Parse(options.restore_note());
  options.clear_restore_note();
  if (!note.is_restoring() || !note.fill.has_value()) return options;
  const std::vector<uint64_t> keep_ms = std::exchange(note.fill->keep_ms, {});
  note.stage = api::RestoreNote::Stage::kRestored;
  note.remark = "in part";
  // Roll-ups now move its values, so another fill would count them twice.
  if (!options.levels().empty()) options.set_restore_note(note.Text());
  // An operator has set these during the fill.
  if (std::ranges::any_of(options.levels(), &type::v1::Level::keep_ms)) return options;
  for (int i = 0; i < options.levels_size() && i < std::ssize(keep_ms); ++i)
    options.mutable_levels(i)->set_keep_ms(keep_ms[i]);
  return options;
}

}  // namespace rasputin::client::backup
