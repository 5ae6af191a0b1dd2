// See index.h.

#include "client/cli/archive/index.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {
namespace {

// A writer may remove commits while they are read.
constexpr int kIndexAttemptsMax = 5;

struct ReadBody {
  uint64_t number = 0;
  Commit::Kind kind = Commit::KIND_PATCH;
  absl::StatusOr<std::string> body;
};

ReadBody ReadBodyOf(Archive* archive, uint64_t number) {
  absl::StatusOr<Commit> commit = ReadCommit(archive, NameOfCommit(number));
  if (commit.ok() && commit->kind() == Commit::KIND_UNSPECIFIED)
    return {number, commit->kind(), std::string()};
  absl::Status status =
      commit.ok() ? archive->mutable_codec()->Adopt(commit->key()) : commit.status();
  if (status.ok()) {
    auto body = archive->codec().Decode(NameOfCommit(number), std::move(*commit->mutable_body()));
    if (body.has_value()) return {number, commit->kind(), *std::move(body)};
    status = DamageError(archive->PathOf(NameOfCommit(number)), "was changed");
  }
  return {number, Commit::KIND_PATCH, status};
}

// Sets the manifest and the damage. `copied` is the content of MANIFEST, or empty.
absl::Status ReplayCommits(Archive* archive, const std::vector<uint64_t>& numbers,
                           const std::string& copied, Index* index) {
  std::deque<ReadBody> chain;
  for (auto number = numbers.rbegin(); number != numbers.rend(); ++number) {
    const ReadBody& one = chain.emplace_front(ReadBodyOf(archive, *number));
    if (!one.body.ok() && !absl::IsDataLoss(one.body.status())) return one.body.status();
    if (one.kind != Commit::KIND_PATCH) break;
  }
  std::string content;
  for (const ReadBody& one : chain) {
    index->damage.Update(one.body.status());
    if (!one.body.ok()) continue;
    std::optional<std::string> next =
        one.kind == Commit::KIND_PATCH ? ApplyPatch(content, *one.body) : *one.body;
    if (!next.has_value()) next = ApplyPatch(copied, *one.body);
    if (next.has_value()) {
      content = *std::move(next);
      index->damage = absl::OkStatus();
    } else {
      index->damage.Update(
          DamageError(archive->PathOf(NameOfCommit(one.number - 1)), "is missing"));
    }
  }
  if (content.empty()) return absl::OkStatus();
  Manifest& manifest = index->manifest.emplace();
  if (manifest.ParseFromString(content) && !manifest.bases().empty()) return absl::OkStatus();
  return DamageError(archive->PathOf(NameOfCommit(numbers.back())), "cannot be understood");
}

// In a copy of a running backup, MANIFEST may be newer than the files that it lists.
absl::StatusOr<bool> IsCopyBetter(Archive* archive, const Manifest& copy, const Index& index) {
  if (!index.manifest.has_value()) return true;
  if (copy.last_mark() <= index.manifest->last_mark()) return false;
  const absl::StatusOr<std::vector<std::string>> names = archive->List();
  if (!names.ok()) return names.status();
  return FindMissing(*names, copy).empty();
}

absl::StatusOr<Index> ReadIndexOnce(Archive* archive) {
  Index index;
  absl::StatusOr<std::optional<std::string>> file = archive->ReadIfThere(kManifestName);
  if (!file.ok()) return file.status();
  index.file = *std::move(file);
  std::string copied;
  absl::StatusOr<Manifest> copy = absl::NotFoundError(
      "the file MANIFEST is missing; the backup is whole without it, and `backup --follow` writes "
      "it again");
  if (index.file.has_value())
    copy = DecodeManifest(*index.file, archive->mutable_codec(), archive->PathOf(kManifestName),
                          &copied);
  if (absl::IsFailedPrecondition(copy.status())) return copy.status();
  index.spare = copy.status();

  const absl::StatusOr<std::vector<std::string>> names = archive->List(kCommitPrefix);
  // A reader of a backup without commits needs no permission to list it.
  if (!names.ok() && !(copy.ok() && HasEarlierFormat(index.file.value_or(""))))
    return names.status();
  const std::vector<std::string> listed = names.value_or(std::vector<std::string>());
  const std::vector<uint64_t> numbers = CommitsAmong(listed);
  for (const std::string& name : listed)
    index.last_number = std::max(index.last_number, NumberOf(name));
  if (absl::Status status = ReplayCommits(archive, numbers, copied, &index); !status.ok())
    return status;
  if (!copy.ok()) return index;
  // A writer that ends brings MANIFEST up to date before it leaves only one commit.
  if (numbers.size() == 1 && !copy->is_followed()) std::swap(index.spare, index.damage);
  if (numbers.empty() && copy->is_followed())
    index.damage = DamageError(archive->PathOf(std::string(kCommitPrefix) + "*"), "is missing");
  const absl::StatusOr<bool> is_better = IsCopyBetter(archive, *copy, index);
  if (!is_better.ok()) return is_better.status();
  if (*is_better) index.manifest = *std::move(copy);
  return index;
}

}  // namespace

std::string NameOfCommit(uint64_t number) {
  return absl::StrFormat("%s%012d", kCommitPrefix, number);
}

std::string NameOfClaim(uint64_t number, absl::string_view writer) {
  return absl::StrCat(NameOfCommit(number), "-", absl::BytesToHexString(writer));
}

uint64_t NumberOf(absl::string_view name) {
  const absl::string_view commit = name.substr(0, NameOfCommit(0).size());
  uint64_t number = 0;
  const bool is_numbered = absl::SimpleAtoi(absl::StripPrefix(commit, kCommitPrefix), &number) &&
                           commit == NameOfCommit(number);
  // Drafts, and the copies that some programs make of a file, have a dot or a space.
  return is_numbered && name.find_first_not_of("-0123456789abcdef", commit.size()) == name.npos
             ? number
             : 0;
}

absl::StatusOr<std::vector<std::string>> ListNumbered(storage::Storage* place, uint64_t first) {
  auto names = place->ListAfter(kCommitPrefix, first > 1 ? NameOfCommit(first - 1) : "");
  if (!names.ok()) return names;
  std::erase_if(*names, [first](const std::string& name) {
    return NumberOf(name) < std::max<uint64_t>(first, 1);
  });
  return names;
}

std::vector<uint64_t> CommitsAmong(const std::vector<std::string>& names) {
  std::vector<uint64_t> numbers;
  for (const std::string& name : names) {
    if (name == NameOfCommit(NumberOf(name))) numbers.push_back(NumberOf(name));
  }
  return numbers;
}

absl::StatusOr<Commit> ReadCommit(Archive* archive, const std::string& name) {
  absl::StatusOr<std::string> bytes = archive->ReadBytes(name);
  if (absl::IsNotFound(bytes.status())) return DamageError(archive->PathOf(name), "is missing");
  if (!bytes.ok()) return bytes.status();
  const std::optional<std::string> content = Codec().Decode(name, *std::move(bytes));
  Commit commit;
  if (!content.has_value() || !commit.ParseFromString(*content))
    return DamageError(archive->PathOf(name), "was changed or cut short");
  if (absl::Status known = CheckFormat(commit.format()); !known.ok()) return known;
  return commit;
}

absl::StatusOr<Index> ReadIndex(Archive* archive) {
  uint64_t seen = 0;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<Index> index = ReadIndexOnce(archive);
    if (!index.ok()) return index;
    const absl::Status& fault = absl::IsDataLoss(index->spare) ? index->spare : index->damage;
    const bool has_moved = std::exchange(seen, index->last_number) != index->last_number;
    if (!fault.ok() && has_moved && attempt < kIndexAttemptsMax) continue;
    // A backup whose index is damaged must not pass for an unfinished one, which may be replaced.
    if (!fault.ok() && !index->manifest.has_value()) return fault;
    return index;
  }
}

absl::StatusOr<Index> ReadFinishedIndex(Archive* archive) {
  absl::StatusOr<Index> index = ReadIndex(archive);
  if (!index.ok() || index->manifest.has_value()) return index;
  return absl::DataLossError(absl::Utf8SafeCEscape(archive->storage()->location()) +
                             " has no file MANIFEST, so it is no backup, or one that was not "
                             "finished; name the folder of a complete backup");
}

absl::StatusOr<Manifest> ReadManifest(Archive* archive) {
  absl::StatusOr<Index> index = ReadFinishedIndex(archive);
  if (!index.ok()) return index.status();
  return std::move(index->manifest).value_or(Manifest());
}

}  // namespace rasputin::client::backup
