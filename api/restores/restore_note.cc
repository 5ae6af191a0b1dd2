// See restore_note.h. A note is STAGE [FILL] [REMARK] [LOSS].

#include "api/restores/restore_note.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace rasputin::api {
namespace {

constexpr std::pair<RestoreNote::Stage, const char*> kRestoreStageWords[] = {
    {RestoreNote::Stage::kRestoring, "restoring"},
    {RestoreNote::Stage::kAllLoaded, "loaded all"},
    {RestoreNote::Stage::kRestored, "restored"},
};
constexpr char kNotedFillWords[] = " the ranges that were lost at";
constexpr char kNotedLossWords[] = " after the loss of";

// Takes `words` and the number behind them from the front of `text`, or else nothing.
bool ConsumeNotedNumber(absl::string_view words, absl::string_view* text, uint64_t* number) {
  absl::string_view rest = *text;
  if (!absl::ConsumePrefix(&rest, words) || !absl::ConsumePrefix(&rest, " ")) return false;
  const absl::string_view digits = rest.substr(0, rest.find(' '));
  if (!absl::SimpleAtoi(digits, number)) return false;
  *text = rest.substr(digits.size());
  return true;
}

}  // namespace

RestoreNote RestoreNote::Parse(absl::string_view text) {
  RestoreNote note;
  for (const auto& [stage, words] : kRestoreStageWords) {
    absl::string_view rest = text;
    if (!absl::ConsumePrefix(&rest, words) || (!rest.empty() && rest.front() != ' ')) continue;
    note.stage = stage;
    text = rest;
    break;
  }
  if (note.stage == Stage::kNone) return note;
  if (Fill fill; ConsumeNotedNumber(kNotedFillWords, &text, &fill.lost_at)) {
    for (uint64_t ms = 0; ConsumeNotedNumber("", &text, &ms);) fill.keep_ms.push_back(ms);
    note.fill = std::move(fill);
  }
  absl::string_view end = absl::ClippedSubstr(text, text.find(kNotedLossWords));
  if (Loss loss; ConsumeNotedNumber(kNotedLossWords, &end, &loss.collection_id) &&
                 ConsumeNotedNumber(" at", &end, &loss.lost_at) && end.empty()) {
    note.loss = loss;
    text = text.substr(0, text.find(kNotedLossWords));
  }
  note.remark = std::string(absl::StripPrefix(text, " "));
  return note;
}

std::string RestoreNote::Text() const {
  std::string text;
  for (const auto& [one, words] : kRestoreStageWords) {
    if (one == stage) text = words;
  }
  if (text.empty()) return text;
  if (fill.has_value()) {
    absl::StrAppend(&text, kNotedFillWords, " ", fill->lost_at);
    for (const uint64_t ms : fill->keep_ms) absl::StrAppend(&text, " ", ms);
  }
  if (!remark.empty()) absl::StrAppend(&text, " ", remark);
  if (loss.has_value())
    absl::StrAppend(&text, kNotedLossWords, " ", loss->collection_id, " at ", loss->lost_at);
  return text;
}

}  // namespace rasputin::api
