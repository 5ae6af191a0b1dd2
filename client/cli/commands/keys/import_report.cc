// See import_report.h.

#include "client/cli/commands/keys/import_report.h"

#include <cstddef>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

constexpr size_t kNamedKeysMax = 100;

}  // namespace

void ImportReport::AddWrong(uint64_t line, const absl::Status& why) {
  ++wrong_;
  cannot_go_on_ |= absl::IsFailedPrecondition(why);
  context_.Note(absl::StrCat("line ", line, ": ", why.message()));
}

void ImportReport::AddLife(const RowLife& life, const std::string& key, uint64_t line) {
  if (life.has_expired) expired_.AddRow(line);
  if (life.loses_expiry) expiries_lost_.AddRow(line);
  if (life.loses_lease) leases_lost_.AddRow(line);
  if (!life.is_left_for_lease) return;
  leased_.AddRow(line);
  if (first_leased_.size() < kNamedKeysMax) first_leased_.push_back({key, line});
}

void ImportReport::AddRepeat(const RepeatedKeys::Repeat& repeat) {
  ++repeated_keys_;
  replaced_ += repeat.written - (repeat.last_is_written ? 1 : 0);
  if (first_repeated_.size() < kNamedKeysMax)
    first_repeated_.push_back({repeat.key, repeat.last_line, repeat.first_line});
}

bool ImportReport::AcceptsLeased() const {
  return context_.line.Has("skip-leased") || context_.line.Has("keep-expiry");
}

void ImportReport::AddNames(const char* kind, const std::vector<NamedKey>& keys,
                            Printout* result) const {
  for (const NamedKey& one : keys) {
    Json& json = result->json[kind].emplace_back();
    SetBytes(&json, "key", one.key);
    if (one.first_line != 0) json["first_line"] = one.first_line;
    json["line"] = one.line;
    absl::StrAppend(&result->text, kind, "\t", Show(one.key, /*hex=*/false), "\t",
                    one.first_line == 0 ? "line " : absl::StrCat("lines ", one.first_line, " and "),
                    one.line, "\n");
  }
}

void ImportReport::WriteRemarks() const {
  std::vector<std::string> remarks;
  expired_.Tell(
      "the key has expired, and was left out; if the collection has it already, it stays there",
      &remarks);
  expiries_lost_.Tell("the key has lost its expiry, and is permanent", &remarks);
  leases_lost_.Tell(
      "the key has lost its client lease. If it is a held lock or its waiter, nobody gets that "
      "lock until you remove the key with `kv del`",
      &remarks);
  leased_.Tell(
      absl::StrCat("the key had a client lease, like a held lock or its waiter, and was left out",
                   AcceptsLeased() ? ""
                                   : "; accept that with --skip-leased, or write such keys "
                                     "without their leases with --with-leased-keys"),
      &remarks);
  if (repeated_keys_ != 0 && !AcceptsRepeats()) {
    remarks.push_back(absl::StrCat(
        "the input has several rows for ", Counted(repeated_keys_, "key"),
        ", and only the last row of each counts; check --key-column, or accept that with "
        "--last-wins"));
  }
  if (!unsearched_.ok()) {
    remarks.push_back(
        absl::StrCat("the count may include rows that a later one has replaced, "
                     "because the search for repeated keys ",
                     unsearched_.message()));
  }
  for (const std::string& remark : remarks) context_.Note(remark);
}

int ImportReport::Write(uint64_t rows_written, bool is_whole) const {
  Printout result = {{{"rows_written", rows_written}, {"lines_left_out", wrong_}},
                     absl::StrCat(rows_written, " rows written")};
  if (wrong_ != 0) absl::StrAppend(&result.text, ", ", wrong_, " left out");
  const std::tuple<uint64_t, const char*, const char*> counts[] = {
      {expired_.count(), "expired_left_out", " expired"},
      {leased_.count(), "leased_left_out", " left out for a client lease"},
      {replaced_, "rows_replaced", " replaced by a later row"},
      {repeated_keys_, "keys_repeated", nullptr},
      {expiries_lost_.count(), "expiries_lost", nullptr},
      {leases_lost_.count(), "leases_lost", nullptr}};
  for (const auto& [count, name, words] : counts) {
    if (count == 0) continue;
    result.json[name] = count;
    if (words != nullptr) absl::StrAppend(&result.text, ", ", count, words);
  }
  result.text += "\n";
  const bool minds_leased = leased_.count() != 0 && !AcceptsLeased();
  const bool minds_repeats = (repeated_keys_ != 0 || !unsearched_.ok()) && !AcceptsRepeats();
  if (minds_leased) AddNames("leased", first_leased_, &result);
  if (minds_repeats) AddNames("repeated", first_repeated_, &result);
  WriteRemarks();
  context_.Print(result);
  if (is_whole && !MayGoOn() && !cannot_go_on_) {
    context_.Note(
        "stopped there: correct the line and run the command again, or add --keep-going to leave "
        "such lines out");
  }
  return wrong_ != 0 || minds_leased || minds_repeats ? kNo : kDone;
}

}  // namespace rasputin::client
