// The reasons of failures on which code branches, and the phrases that carry them.
//
// Inside a process a reason is a field or the payload of a status. Released nodes, libraries and
// files have only a sentence, and know the reason by a phrase in it. So the sentence is built with
// PhraseOf, and this file alone reads it. The rest of a sentence may be reworded at any time.
// The functions are pure.

#ifndef RASPUTIN_API_TEXT_REASON_H_
#define RASPUTIN_API_TEXT_REASON_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {

// The numbers are neither sent nor stored.
enum class Reason : uint8_t {
  kNone,
  // A range gives these.
  kEngineBehind,    // The write waits for flushes or compactions.
  kCopyBehind,      // The write waits for a new replica.
  kQueueFull,       // Admission has refused the request.
  kDiskFull,        // The disk takes no writes.
  kDiskShort,       // The disk lacks room for some writes.
  kReplaced,        // A restore has replaced the collection [T-92].
  kLeaseEnded,      // The client lease that guards a transaction has ended.
  kSwapped,         // The position is older than a swap of names, which loses no write.
  kOtherHistory,    // The position belongs to another history [T-41].
  kHalted,          // The replica has halted.
  kVersionAhead,    // The caller has named a version from the future.
  kAnswerTooLarge,  // The value does not fit into the answer of its batch.
  kBatchTooLarge,   // The batch has changed too much to go on.
  kSlotTaken,       // Another keyspace has the port.
  // A node gives these.
  kUnknownField,
  kMessageTooLarge,
  kBeingCreated,
  kNoSuchLabels,
  kNoMajority,
  kCatchingUp,
  kNotJoined,
  kStoreRemoved,
  kSeedsDown,
  kAdvisesInit,     // The node advises to create a cluster.
  kAdvisesCommand,  // The node names some command to run.
  // The verdict in the file DAMAGED has these, and may have several.
  kRolledBack,     // The store is older than what it has shown to others [S-10].
  kMayHaveServed,  // It had a quorum by itself, so it may have served its old state.
  kRanWithoutLog,  // A folder belongs to another log.
  kIrrefutable,
  kEngineCorrupt,
  kEngineUnreadable,
  kEngineFolder,
  kFormatDamaged,
  kLogDamaged,
  kManifestDamaged,
  kLedgerDamaged,
  kBlobsDamaged,
  // The C++ library gives this one in an OperationError, which has no field for it.
  kRepeatRefused,
  // These never leave their process, so they have no phrase.
  kNodeTooOld,
  kEmptyInput,
  kNoRoom,
};

// A released phrase never changes, nor does it leave the beginning or the end of its sentence. Of
// two that can share a sentence, the narrower one stands first. Add new ones at the end.
inline constexpr std::pair<Reason, const char*> kFrozenPhrases[] = {
    {Reason::kEngineBehind, "flushes or compactions are behind at store "},
    {Reason::kCopyBehind, "a new copy of the range is catching up at store "},
    {Reason::kQueueFull, ", or spread it over more ranges; not executed, retry later"},
    {Reason::kDiskFull, "is full: writes"},
    {Reason::kDiskShort, "the disk of store "},
    {Reason::kReplaced, "a restore has replaced the collection: try again"},
    {Reason::kLeaseEnded, "the client lease has ended: grant a new one; not executed"},
    {Reason::kSwapped, "swap of names"},
    {Reason::kOtherHistory, " belongs to another history: "},
    {Reason::kHalted, "halted"},
    {Reason::kVersionAhead, "if the cluster gave this version"},
    {Reason::kAnswerTooLarge, "get this key by itself"},
    {Reason::kBatchTooLarge, "the batch has moved "},
    {Reason::kSlotTaken, " belongs to the keyspace "},
    {Reason::kUnknownField, "is the client newer?"},
    {Reason::kMessageTooLarge, " message larger than max ("},
    {Reason::kBeingCreated, "the collection is being created"},
    {Reason::kNoSuchLabels, "no store has the labels "},
    {Reason::kNoMajority, "it needs a majority of its stores up and connected"},
    {Reason::kCatchingUp, "catching up with the others: "},
    {Reason::kNotJoined, "this node does not belong to a cluster yet"},
    {Reason::kStoreRemoved, "taken off the list"},
    {Reason::kSeedsDown, "start all seeds"},
    {Reason::kAdvisesInit, "cluster init"},
    {Reason::kAdvisesCommand, "`rasputin "},
    {Reason::kRolledBack, "went back in time"},
    {Reason::kMayHaveServed, "it may have writes that no other store has"},
    {Reason::kRanWithoutLog, " has run without this log/"},
    {Reason::kIrrefutable, "checksums cannot refute this"},
    {Reason::kEngineCorrupt, ": Corruption: "},
    {Reason::kEngineUnreadable, "reading the engine"},
    {Reason::kEngineFolder, "the engine directory "},
    {Reason::kFormatDamaged, "/FORMAT is damaged"},
    {Reason::kLogDamaged, "the log is damaged: "},
    {Reason::kManifestDamaged, "log/MANIFEST is damaged"},
    {Reason::kLedgerDamaged, "log/ASYNC is damaged"},
    {Reason::kBlobsDamaged, "values in bulk files were damaged"},
    {Reason::kRepeatRefused, "its repeat was refused: "},
};

// Returns "" for a reason without a phrase.
constexpr const char* PhraseOf(Reason reason) {
  for (const auto& frozen : kFrozenPhrases) {
    if (frozen.first == reason) return frozen.second;
  }
  return "";
}

// Returns the first reason that a sentence from another process or from a file gives.
inline Reason ReasonIn(absl::string_view sentence) {
  if (sentence.empty()) return Reason::kNone;
  for (const auto& [reason, phrase] : kFrozenPhrases) {
    if (absl::StrContains(sentence, phrase)) return reason;
  }
  return Reason::kNone;
}

// Returns whether such a sentence gives this reason, perhaps among others.
inline bool GivesReason(absl::string_view sentence, Reason reason) {
  return *PhraseOf(reason) != '\0' && absl::StrContains(sentence, PhraseOf(reason));
}

inline constexpr char kReasonPayload[] = "rasputin.Reason";

// Attaches a reason to an error. A new status that only quotes its message does not inherit it.
inline absl::Status Because(Reason reason, absl::Status error) {
  error.SetPayload(kReasonPayload, absl::Cord(std::to_string(static_cast<int>(reason))));
  return error;
}

// Returns an error with another code or message, which keeps the reason that `cause` has attached.
inline absl::Status Restated(const absl::Status& cause, absl::StatusCode code,
                             absl::string_view message) {
  absl::Status error(code, message);
  if (const auto reason = cause.GetPayload(kReasonPayload))
    error.SetPayload(kReasonPayload, *reason);
  return error;
}

// Returns whether the reason is attached to the status, or came in its sentence.
inline bool IsBecause(const absl::Status& status, Reason reason) {
  const auto attached = status.GetPayload(kReasonPayload);
  return (attached.has_value() && *attached == std::to_string(static_cast<int>(reason))) ||
         GivesReason(status.message(), reason);
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TEXT_REASON_H_
