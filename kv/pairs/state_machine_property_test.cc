// Tests that replicas of the same log agree, regardless of commits, flushes, crashes and engines.
//
// Each seed generates a log for two ranges with valid, malformed and repeated commands. A reference
// replica commits after every command. The others commit at random, crash, and resume from the
// state that their engine kept. All outcomes and the final state hashes must be equal.

#include <gtest/gtest.h>
#include <stdlib.h>

#include <memory>
#include <random>
#include <string>
#include <vector>

#include "kv/engine/rocks_engine.h"
#include "kv/engine/state_hash.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/command.h"
#include "kv/pairs/state_machine.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/session_transfer.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kStartMs = 1'700'000'000'000;

// One entry of the log that both ranges share in this test.
struct Entry {
  RangeScope scope;
  absl::Cord command;
  // The entry copies the sessions, as a split does, and has no command.
  bool copy_sessions = false;
};

class LogMaker {
 public:
  explicit LogMaker(uint64_t seed) : random_(seed) {}

  std::vector<Entry> Make(int entries) {
    std::vector<Entry> log;
    for (int i = 0; i < entries; ++i) {
      Entry entry;
      entry.scope = {1 + Pick(2), 10};
      if (Pick(200) == 0) {
        entry.copy_sessions = true;
        log.push_back(entry);
        continue;
      }
      now_ms_ += Pick(40) == 0 ? Pick(15 * 60 * 1000) : Pick(50);
      Command command = !sent_.empty() && Pick(4) == 0 ? sent_[Pick(sent_.size())] : NewCommand();
      command.version = (now_ms_ << 16) + i;
      sent_.push_back(command);
      if (sent_.size() > 60) sent_.erase(sent_.begin());
      entry.command = EncodeCommand(command);
      log.push_back(entry);
    }
    return log;
  }

 private:
  uint64_t Pick(uint64_t below) { return random_() % below; }
  std::string Key() { return "k" + std::to_string(Pick(12)); }
  std::string Value() {
    return Pick(20) == 0 ? std::string(4090 + Pick(12), 'v') : "v" + std::to_string(Pick(4));
  }
  template <typename Cas>
  void FillCas(Cas* cas) {
    cas->set_key(Key());
    cas->set_value(Value());
    switch (Pick(4)) {
      case 0:
        cas->set_expected_absent(true);
        break;
      case 1:
        cas->set_expected_version((now_ms_ << 16) - Pick(20));
        break;
      default:
        cas->set_expected_value(Value());
    }
  }

  Command NewCommand() {
    Command command;
    if (Pick(3) != 0) {
      const uint64_t client = 1 + Pick(6);
      command.session = {client, next_[client] += 1 + Pick(3), 0, now_ms_ + Pick(1000)};
      if (Pick(30) == 0) command.session->issued_at_ms -= 20 * 60 * 1000;
      if (Pick(30) == 0) command.session->sequence += 1024;
    }
    std::string body;
    switch (Pick(5)) {
      case 0: {
        command.operation = Operation::kDelete;
        v1::DeleteRequest request;
        request.set_key(Key());
        body = request.SerializeAsString();
        break;
      }
      case 1: {
        command.operation = Operation::kCas;
        v1::CasRequest request;
        FillCas(&request);
        body = request.SerializeAsString();
        break;
      }
      case 2: {
        command.operation = Operation::kBatch;
        v1::BatchRequest request;
        for (uint64_t n = 1 + Pick(5); n > 0; --n) {
          auto* operation = request.add_operations();
          switch (Pick(4)) {
            case 0:
              operation->mutable_get()->set_key(Key());
              break;
            case 1:
              FillCas(operation->mutable_cas());
              break;
            case 2:
              operation->mutable_delete_()->set_key(Key());
              break;
            default:
              operation->mutable_set()->set_key(Key());
              operation->mutable_set()->set_value(Value());
          }
        }
        body = request.SerializeAsString();
        if (command.session) next_[command.session->client_id] += 5;
        break;
      }
      default: {
        command.operation = Operation::kSet;
        v1::SetRequest request;
        request.set_key(Key());
        request.set_value(Value());
        body = request.SerializeAsString();
      }
    }
    if (Pick(50) == 0) body.resize(Pick(body.size()));
    command.body = absl::Cord(body);
    return command;
  }

  std::mt19937_64 random_;
  uint64_t now_ms_ = kStartMs;
  uint64_t next_[10] = {};
  std::vector<Command> sent_;
};

// Applies one entry and returns everything that a client would see of it. The index goes into the
// applied row of a separate range, so that a restart knows where to resume.
std::string ApplyEntry(const Entry& entry, uint64_t index, IndexedBatch* edits) {
  std::string text;
  if (entry.copy_sessions) {
    EXPECT_TRUE(RunAtOnce(CopySessions(entry.scope.range_id, 100 + index), edits).ok());
  } else {
    const absl::StatusOr<Command> command = DecodeCommand(entry.command);
    EXPECT_TRUE(command.ok());
    const absl::StatusOr<Outcome> outcome = Apply(entry.scope, *command, edits);
    EXPECT_TRUE(outcome.ok()) << outcome.status();
    text = std::to_string(static_cast<int>(outcome->code)) + outcome->message +
           std::string(outcome->response);
  }
  WriteAppliedState(99, {index, 1, 0}, edits);
  return text;
}

// Retries while the engine stalls, as a store does.
void Commit(IndexedBatch* edits) {
  absl::Status status;
  do {
    status = edits->Commit();
  } while (absl::IsResourceExhausted(status));
  EXPECT_TRUE(status.ok()) << status;
}

struct Result {
  uint64_t hash = 0;
  std::vector<std::string> outcomes;
};

Result Reference(const std::vector<Entry>& log) {
  Result result;
  MemoryEngine engine;
  IndexedBatch edits(&engine);
  for (size_t i = 0; i < log.size(); ++i) {
    result.outcomes.push_back(ApplyEntry(log[i], i + 1, &edits));
    EXPECT_TRUE(edits.Commit().ok());
  }
  result.hash = StateHash(engine, "", "").value();
  return result;
}

// Applies the log with random commits and crashes. `restart` simulates a crash and returns the
// reopened engine.
template <typename Restart>
Result ApplyWithRandomCommits(const std::vector<Entry>& log, uint64_t seed, Engine* engine,
                              Restart restart) {
  std::mt19937_64 random(seed);
  Result result;
  result.outcomes.resize(log.size());
  auto edits = std::make_unique<IndexedBatch>(engine);
  for (size_t i = 0; i < log.size();) {
    result.outcomes[i] = ApplyEntry(log[i], i + 1, edits.get());
    ++i;
    if (random() % 8 == 0 || i == log.size()) Commit(edits.get());
    if (random() % 50 == 0) {
      EXPECT_TRUE(engine->StartFlush().ok());
    }
    if (random() % 150 == 0) {
      edits.reset();  // The pending edits are lost too.
      engine = restart();
      edits = std::make_unique<IndexedBatch>(engine);
      i = ReadAppliedState(99, *engine).value().value_or(AppliedState()).index;
    }
  }
  Commit(edits.get());
  result.hash = StateHash(*engine, "", "").value();
  return result;
}

TEST(Replicas, AgreeWhateverTheirCommitsAndCrashes) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    const std::vector<Entry> log = LogMaker(seed).Make(400);
    const Result reference = Reference(log);
    MemoryEngine engine;
    const Result other = ApplyWithRandomCommits(log, seed, &engine, [&]() -> Engine* {
      if (seed % 2 == 0) engine.CompleteFlush();
      engine.Crash();
      return &engine;
    });
    ASSERT_EQ(other.outcomes, reference.outcomes) << "seed " << seed;
    ASSERT_EQ(other.hash, reference.hash) << "seed " << seed;
  }
}

TEST(Replicas, AgreeWhateverTheirEngine) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    const std::vector<Entry> log = LogMaker(seed).Make(600);
    const Result reference = Reference(log);
    RocksOptions options;
    options.path = ::testing::TempDir() + "/replica_XXXXXX";
    ASSERT_NE(mkdtemp(options.path.data()), nullptr);
    options.flush_on_close = false;
    std::unique_ptr<Engine> engine = OpenRocksEngine(options).value();
    const Result other = ApplyWithRandomCommits(log, seed, engine.get(), [&] {
      engine.reset();
      engine = OpenRocksEngine(options).value();
      return engine.get();
    });
    ASSERT_EQ(other.outcomes, reference.outcomes) << "seed " << seed;
    ASSERT_EQ(other.hash, reference.hash) << "seed " << seed;
  }
}

TEST(Replicas, OfDifferentLogsDiffer) {
  EXPECT_NE(Reference(LogMaker(1).Make(300)).hash, Reference(LogMaker(2).Make(300)).hash);
}

// Checks that the random logs produce successes, refusals and expired sessions.
TEST(Replicas, MeetEveryKindOfOutcome) {
  int by_code[10] = {};
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    for (const std::string& outcome : Reference(LogMaker(seed).Make(600)).outcomes) {
      if (!outcome.empty()) ++by_code[outcome[0] - '0'];
    }
  }
  EXPECT_GT(by_code[static_cast<int>(OutcomeCode::kOk)], 1000);
  EXPECT_GT(by_code[static_cast<int>(OutcomeCode::kInvalidArgument)], 10);
  EXPECT_GT(by_code[static_cast<int>(OutcomeCode::kSessionExpired)], 10);
}

}  // namespace
}  // namespace rasputin::kv
