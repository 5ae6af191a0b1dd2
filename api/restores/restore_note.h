// What a restore notes of a collection in the option `restore_note`.
//
// The note is stored as a sentence, which people read too. Released programs read and write it, so
// its words never change. Only this type knows them. The functions are pure.

#ifndef RASPUTIN_API_RESTORES_RESTORE_NOTE_H_
#define RASPUTIN_API_RESTORES_RESTORE_NOTE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::api {

struct RestoreNote {
  enum class Stage {
    kNone,
    kRestoring,
    kAllLoaded,  // Older releases noted this just before they finished the collections.
    kRestored,
  };
  // [C-57] Up to release 0.5.0, `restore --lost` filled the lost ranges of the live collection.
  struct Fill {
    uint64_t lost_at = 0;
    std::vector<uint64_t> keep_ms;  // The levels had these times before the fill cleared them.
  };
  // The restore of a damaged keyspace replaces it, so a repeat knows of the loss only from here.
  struct Loss {
    uint64_t collection_id = 0;
    uint64_t lost_at = 0;
  };

  // Any text is accepted. One that no restore has written gives an empty note.
  static RestoreNote Parse(absl::string_view text);
  std::string Text() const;

  bool is_restoring() const { return stage == Stage::kRestoring; }

  Stage stage = Stage::kNone;
  std::optional<Fill> fill;
  std::string remark;  // These words are only for people. They name the backup, for example.
  std::optional<Loss> loss;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_RESTORES_RESTORE_NOTE_H_
