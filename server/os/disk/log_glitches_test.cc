// Tests that the shared log outlasts one wrong read of its real files [C-31].

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include "consensus/log/shared_log.h"
#include "server/os/disk/posix_directory.h"
#include "server/os/disk/testing/faulty_folder.h"

namespace rasputin::server {
namespace {

namespace fs = std::filesystem;
using consensus::Index;
using consensus::RangeId;
using consensus::log::SharedLog;

constexpr uint64_t kEntries = 20;
const RangeId kKept(1);
const RangeId kBusy(2);

std::string PayloadAt(uint64_t index) {
  return std::string(index < 3 ? 50 : 5000, static_cast<char>(index));
}

absl::Status Append(RangeId range, uint64_t index, SharedLog* log) {
  consensus::log::RangeAppend append;
  append.range = range;
  consensus::Entry& entry = append.entries.emplace_back();
  entry.term = consensus::Term(1);
  entry.index = Index(index);
  entry.payload = PayloadAt(index);
  log->Append({std::move(append)});
  while (auto job = log->TakeWrite()) {
    if (absl::Status status = log->Execute(job.get()); !status.ok()) return status;
    log->FinishWrite(std::move(job));
  }
  return absl::OkStatus();
}

void ExpectEntries(const SharedLog& log) {
  ASSERT_EQ(log.Last(kKept).index, Index(kEntries));
  const auto entries = log.ReadEntries(kKept, Index(1), Index(kEntries), 1 << 20);
  ASSERT_EQ(entries.status(), absl::OkStatus());
  ASSERT_EQ(entries->size(), kEntries);
  for (const auto& entry : *entries) EXPECT_TRUE(entry.payload == PayloadAt(entry.index.value()));
}

// Writes a log. Then opens, reads and cleans it under `fault`.
void UseLog(const FaultyFolder::Fault& fault) {
  const std::string path = fs::canonical(testing::TempDir()) / "log";
  fs::remove_all(path);
  FaultyFolder folder(path);
  const std::unique_ptr<PosixDirectory> directory = PosixDirectory::At(path).value();
  consensus::log::LogOptions options;
  options.store = consensus::StoreId(1);
  options.segment_bytes = 64 << 10;
  options.reserve_bytes = 0;
  consensus::log::Recovered recovered;
  auto log = SharedLog::Open(options, directory.get(), &recovered);
  for (uint64_t i = 1; i <= kEntries; ++i) ASSERT_TRUE(Append(kKept, i, log.value().get()).ok());
  log->reset();
  folder.SetFault(fault);
  log = SharedLog::Open(options, directory.get(), &recovered);
  ASSERT_EQ(log.status(), absl::OkStatus());
  ExpectEntries(**log);
  for (uint64_t i = 1; fs::exists(path + "/segment-0000000000000001"); ++i) {
    ASSERT_LT(i, 2000u) << "the cleaner has not freed the first segment";
    ASSERT_EQ(Append(kBusy, i, log->get()), absl::OkStatus());
    (*log)->Cut(kBusy, Index(i));
  }
  ExpectEntries(**log);
}

TEST(LogGlitches, OneWrongReadIsNoDamage) {
  for (const int byte : {0, 1000}) {  // The first lies in a header, and the second in a payload.
    int turn = 0;
    for (int seen = 0; seen >= turn;) {
      seen = 0;
      SCOPED_TRACE(++turn);
      UseLog([&](const FileCall& call) {
        return call.name == "pread" && ++seen == turn ? FaultyFolder::kFlipsABit - byte : 0;
      });
    }
    EXPECT_GT(turn, 6);
  }
}

}  // namespace
}  // namespace rasputin::server
