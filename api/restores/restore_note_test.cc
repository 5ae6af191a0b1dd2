// Tests restore_note.h with the notes that releases have stored.

#include "api/restores/restore_note.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::api {
namespace {

std::string FactsOfNote(const RestoreNote& note) {
  std::string facts;
  if (note.fill.has_value())
    facts = absl::StrCat("fill ", note.fill->lost_at, ":", absl::StrJoin(note.fill->keep_ms, ","));
  if (note.loss.has_value())
    absl::StrAppend(&facts, "loss ", note.loss->collection_id, ":", note.loss->lost_at);
  return facts;
}

TEST(RestoreNote, ReadsAndWritesTheNotesOfReleases) {
  using Stage = RestoreNote::Stage;
  const struct {
    const char* text;
    Stage stage;
    const char* facts;
  } cases[] = {
      {"", Stage::kNone, ""},
      {"restoring jobs of backup 7 at 9", Stage::kRestoring, ""},
      {"restoring 12 of backup 7 at 9", Stage::kRestoring, ""},
      {"restored the of backup 7 at 9", Stage::kRestored, ""},
      {"loaded all of the collections 4711 at 9", Stage::kAllLoaded, ""},
      {"restoring the ranges that were lost at 5", Stage::kRestoring, "fill 5:"},
      {"restoring the ranges that were lost at 5 600 0", Stage::kRestoring, "fill 5:600,0"},
      {"restoring the ranges that were lost at 5 600 at-7", Stage::kRestoring, "fill 5:600"},
      {"restoring the ranges that were lost at 5 6 replacing at-7", Stage::kRestoring, "fill 5:6"},
      {"restored the ranges that were lost at 5 in part", Stage::kRestored, "fill 5:"},
      {"restored the ranges that were lost at 5 from restore point 7 with leased keys in part",
       Stage::kRestored, "fill 5:"},
      {"restoring k of backup 7 at 9 after the loss of 3 at 11", Stage::kRestoring, "loss 3:11"},
      {"restored k of backup 7 at 9 after the loss of 3 at 11", Stage::kRestored, "loss 3:11"},
      {"restoring k after the loss of 3 at noon", Stage::kRestoring, ""},
  };
  for (const auto& one : cases) {
    const RestoreNote note = RestoreNote::Parse(one.text);
    EXPECT_EQ(note.stage, one.stage) << one.text;
    EXPECT_EQ(FactsOfNote(note), one.facts) << one.text;
    EXPECT_EQ(note.Text(), one.text);
  }
}

TEST(RestoreNote, TakesAnyOtherTextForNoNote) {
  for (const char* text : {"mine", "restorings", " restored", "k after the loss of 3 at 11"}) {
    const RestoreNote note = RestoreNote::Parse(text);
    EXPECT_EQ(note.stage, RestoreNote::Stage::kNone) << text;
    EXPECT_EQ(FactsOfNote(note), "") << text;
  }
}

}  // namespace
}  // namespace rasputin::api
