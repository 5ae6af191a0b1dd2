// The commands `lock` and `elect`, which hold a lock of client/recipes.
//
// If they run a program, they return its exit code.

#include <pthread.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/cancellation.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/keys/child_process.h"
#include "client/cli/commands/keys/signal_tally.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/time_flags.h"
#include "client/recipes/election.h"
#include "client/recipes/lock.h"

namespace rasputin::client {
namespace {

// Signals and the end of the program are noticed within this time.
std::chrono::steady_clock::time_point NextLook() {
  return std::chrono::steady_clock::now() + std::chrono::milliseconds(10);
}

std::string NameOfThisProcess() {
  std::array<char, 256> host = {};
  gethostname(host.data(), host.size() - 1);
  return absl::StrCat("process ", getpid(), " on ", host.data());
}

absl::StatusOr<LockOptions> LockOptionsOf(const Context& context, const std::string& holder) {
  const CommandLine& line = context.line;
  if (line.Operand(0).empty()) return absl::InvalidArgumentError("KEY must not be empty");
  if (line.dashes_at() == 0) {
    return absl::InvalidArgumentError("KEY must stand before '--', and the command behind it");
  }
  const absl::StatusOr<uint64_t> ttl = LeaseTimeOf(line.Text("ttl"), "flag --ttl");
  if (!ttl.ok()) return ttl.status();
  return LockOptions{line.Operand(0), holder, std::chrono::milliseconds(*ttl),
                     line.Text("collection")};
}

// Only the wait ends at --timeout. The calls that keep the lock go on.
WaitOptions WaitOfTimeout(const Context& context) {
  WaitOptions wait;
  if (context.line.Has("timeout"))
    wait.until = std::chrono::steady_clock::now() + *context.line.Duration("timeout");
  return wait;
}

// A signal ends the wait, so that the contender gives up its place.
absl::StatusOr<std::unique_ptr<Lock>> CampaignUntilSignal(const Election& election,
                                                          WaitOptions wait) {
  Cancellation interrupted;
  Cancellation ended;
  std::thread watcher([&] {
    while (!ended.Await(NextLook())) {
      if (Interrupt::signal() != 0) interrupted.Cancel();
    }
  });
  pthread_setname_np(watcher.native_handle(), "signal-watcher");
  wait.cancellation = &interrupted;
  absl::StatusOr<std::unique_ptr<Lock>> lock = election.Campaign(wait);
  ended.Cancel();
  watcher.join();
  return lock;
}

void WriteHolder(const Context& context, const std::optional<Election::Leader>& holder) {
  Json json = {{"found", holder.has_value()}};
  std::string text = "no leader";
  if (holder.has_value()) {
    json["token"] = absl::StrCat(holder->term);
    SetBytes(&json, "holder", holder->name);
    text = absl::StrCat(holder->term, "\t", Show(holder->name, /*hex=*/false));
  }
  *context.streams.out << (context.json ? json.dump() : text) << "\n" << std::flush;
}

int HoldUntilSignal(const Context& context, const LockOptions& options, Lock* lock) {
  WriteHolder(context, Election::Leader{options.holder, lock->token()});
  while (Interrupt::signal() == 0 && context.streams.out->good()) {
    if (!lock->lost().Await(NextLook())) continue;
    context.Note(absl::StrCat("the lock is lost: ", lock->status().message()));
    return kNo;
  }
  const absl::Status released = lock->Release();
  return released.ok() ? kDone : context.Fail(released, true);
}

// Returns when the command and its children have ended, or the lock is lost.
void PassSignalsOn(const Context& context, const SignalTally& signals, ChildProcess* child,
                   Lock* lock) {
  // The command may have been told to end before the tally began.
  int ending = Interrupt::signal();
  if (ending != 0) child->Signal(ending);
  bool is_ending = ending != 0;
  auto note_at = std::chrono::steady_clock::time_point::min();
  while (child->IsRunning(/*with_daemons=*/is_ending) && lock->status().ok()) {
    const auto now = std::chrono::steady_clock::now();
    const bool has_ended = child->Poll().has_value();
    if (has_ended && (ending == SIGINT || ending == SIGQUIT))
      child->EndDeaf(std::exchange(ending, 0));
    if (has_ended && note_at == decltype(note_at)::min()) note_at = now + std::chrono::seconds(1);
    if (has_ended && now >= note_at) {
      note_at = decltype(note_at)::max();
      context.Note(absl::StrCat("the command has ended, and the lock is kept for its children: ",
                                absl::StrJoin(child->Family(), " ")));
    }
    // Looking for children reads all of /proc.
    lock->lost().Await(NextLook() + std::chrono::milliseconds(has_ended ? 40 : 0));
    for (const auto [signal, is_typed] : signals.Take()) {
      if (signal != SIGTERM && signal != SIGINT && signal != SIGQUIT) {
        child->Notify(signal, /*spares_group=*/is_typed);
        continue;
      }
      ending = signal;
      is_ending = true;
      child->Signal(signal, /*spares_group=*/is_typed);
    }
  }
}

int RunUnderLock(const Context& context, const LockOptions& options,
                 const std::vector<std::string>& command, Lock* lock) {
  const std::string token = absl::StrCat(lock->token());
  const SignalTally signals;
  ChildProcess child;
  const int error = child.Start(command, {{"RASPUTIN_LOCK_KEY", options.key},
                                          {"RASPUTIN_LOCK_TOKEN", token},
                                          {"ETCD_LOCK_KEY", options.key},
                                          {"ETCD_LOCK_REV", token}});
  if (error != 0) {
    context.Note(absl::StrCat("cannot run '", Show(command[0], /*hex=*/false),
                              "': ", std::strerror(error), "; check its name and PATH"));
    return error == ENOENT ? 127 : 126;  // Shells use these codes.
  }
  PassSignalsOn(context, signals, &child, lock);
  // A lease is reported as lost a tenth of its time before it can end [T-25].
  const std::chrono::milliseconds grace = options.ttl / 20;
  if (const absl::Status lost = lock->status(); !lost.ok()) {
    child.Stop(grace);
    context.Note(absl::StrCat("the lock is lost: ", lost.message(),
                              "; the command has ended or was stopped, so check what it has done"));
    return kOutcomeUnknown;
  }
  if (child.IsRunning(/*with_daemons=*/true))
    context.Note("the command has started a daemon, which runs on without the lock");
  if (const absl::Status released = lock->Release(); !released.ok()) {
    context.Note(absl::StrCat("the lock may stay taken for ", MillisecondsText(options.ttl.count()),
                              ": ", released.message()));
  }
  return *child.Poll();
}

// The operands from `command_at` on are the command.
int Contend(const Context& context, const std::string& holder, size_t command_at) {
  const absl::StatusOr<LockOptions> options = LockOptionsOf(context, holder);
  if (!options.ok()) return context.FailUsage(options.status());
  const std::vector<std::string>& operands = context.line.operands();
  const std::vector<std::string> command(operands.begin() + command_at, operands.end());
  if (command.empty() && context.line.dashes_at().has_value()) {
    return context.FailUsage(absl::InvalidArgumentError("a command must follow '--'"));
  }
  if (context.line.dashes_at().value_or(0) > command_at) {
    return context.FailUsage(absl::InvalidArgumentError(
        "there are too many operands before '--': put a KEY or NAME with blanks in quotes, and the "
        "whole command behind '--'"));
  }
  Client client(context.options);
  const Election election(&client, *options);
  const WaitOptions wait = WaitOfTimeout(context);
  // The wait outlasts outages, so a wrong address would never be reported without this call.
  Client hurried = client.With({*context.line.Duration("timeout")});
  const Election look(&hurried, *options);
  auto present = look.Current();
  if (!present.ok()) return context.Fail(present.status(), false);
  if (present->has_value() && context.streams.terminal) {
    context.Note("waiting for the lock of " + ShowShort((*present)->name, /*hex=*/false, 200));
  }
  Interrupt interrupt;
  absl::StatusOr<std::unique_ptr<Lock>> lock = CampaignUntilSignal(election, wait);
  if (Interrupt::signal() != 0) {
    if (lock.ok()) lock->reset();
    interrupt.Obey();
  }
  if (IsHeldByAnother(lock.status())) {
    context.Note("the lock was not free in time; try again, or with a longer --timeout");
    return kNo;
  }
  if (!lock.ok()) return context.Fail(lock.status(), false);
  return command.empty() ? HoldUntilSignal(context, *options, lock->get())
                         : RunUnderLock(context, *options, command, lock->get());
}

int ListenToElection(const Context& context) {
  if (context.line.operands().size() > 1 || context.line.Has("ttl")) {
    return context.FailUsage(absl::InvalidArgumentError(
        "--listen takes no part in the election: leave NAME, COMMAND and --ttl out"));
  }
  const absl::StatusOr<LockOptions> options = LockOptionsOf(context, "");
  if (!options.ok()) return context.FailUsage(options.status());
  Client client(context.options);
  const Election election(&client, *options);
  const WaitOptions wait = WaitOfTimeout(context);
  if (const auto first = election.Current(); !first.ok())
    return context.Fail(first.status(), false);
  const auto show = [&](const std::optional<Election::Leader>& leader) {
    WriteHolder(context, leader);
    return context.streams.out->good();
  };
  const absl::Status status = election.Observe(show, wait);
  const bool is_over = absl::IsDeadlineExceeded(status) && wait.IsOver();
  return status.ok() || is_over ? kDone : context.Fail(status, false);
}

}  // namespace

int HoldLock(const Context& context) { return Contend(context, NameOfThisProcess(), 1); }

int Elect(const Context& context) {
  const CommandLine& line = context.line;
  if (line.Has("listen")) return ListenToElection(context);
  const bool has_name = line.operands().size() > 1 && line.dashes_at() != 1;
  return has_name ? Contend(context, line.Operand(1), 2) : Contend(context, NameOfThisProcess(), 1);
}

}  // namespace rasputin::client
