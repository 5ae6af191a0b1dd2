// See store_verifier.h.

#include "server/node/recovery/store_verifier.h"

#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/checksum/crc32c.h"
#include "consensus/log/frame.h"
#include "consensus/log/shared_log.h"
#include "kv/blob/blob_engine.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/reread.h"
#include "kv/engine/rocks_engine.h"
#include "range/store.h"
#include "range/types/file_checksum.h"
#include "server/node/permissions/access_file.h"
#include "server/node/recovery/dry_run_files.h"
#include "server/node/storage/owner_markers.h"
#include "server/node/storage/quarantine.h"
#include "server/os/clock/clock.h"
#include "server/os/disk/posix_blob_files.h"
#include "server/os/disk/posix_directory.h"

namespace rasputin::server {
namespace {

constexpr char kSmallFilesPart[] = "small files";
constexpr char kLogPart[] = "log";
constexpr char kTablesPart[] = "tables";
constexpr char kValuesPart[] = "bulk files";
constexpr char kRangesPart[] = "ranges";

class NoPeers final : public range::Transport, public range::Observer, public range::Clock {
 public:
  void Send(consensus::StoreId, std::vector<consensus::Message>) override {}
  void OnEvent(const consensus::Event&) override {}
  void OnDescriptor(const range::RangeDescriptor&, bool) override {}
  void OnLeader(consensus::RangeId, consensus::StoreId) override {}
  consensus::ClockReading Now() override { return ReadClocks(); }
};

// A start takes a garbled last frame for a torn one, and does not miss the newest segment. But the
// verdict may come from a node that knew better, so the place that it names must be in a whole
// frame.
absl::Status CheckAccusedFrame(absl::string_view verdict,
                               consensus::log::SegmentDirectory* folder) {
  namespace log = consensus::log;
  constexpr absl::string_view kSegment = "segment-";
  constexpr absl::string_view kOffset = " at offset ";
  absl::string_view rest = absl::ClippedSubstr(verdict, verdict.rfind(kSegment));
  const std::string name(rest.substr(0, rest.find(' ')));
  rest.remove_prefix(name.size());
  uint64_t segment = 0;
  uint64_t accused = 0;
  if (!absl::ConsumePrefix(&rest, kOffset) ||
      !absl::SimpleHexAtoi(name.substr(kSegment.size()), &segment) ||
      !absl::SimpleAtoi(rest.substr(0, rest.find_first_not_of("0123456789")), &accused)) {
    return absl::OkStatus();
  }
  const absl::StatusOr<std::string> bytes = folder->ReadFile(name);
  if (absl::IsNotFound(bytes.status())) return absl::DataLossError(name + " is missing");
  if (!bytes.ok()) return bytes.status();
  uint64_t at = log::kSegmentHeaderBytes;
  do {
    const absl::string_view frame = absl::ClippedSubstr(*bytes, at);
    log::FrameHeader header;
    if (!log::DecodeFrameHeader(frame, segment, at, &header) ||
        api::Crc32c(frame.substr(log::kFrameHeaderBytes, header.body_bytes)) != header.body_crc) {
      return absl::DataLossError(absl::StrCat(name, " has no whole frame", kOffset, at));
    }
    at = log::AlignFrame(at + log::kFrameHeaderBytes + header.body_bytes);
  } while (at <= accused);
  return absl::OkStatus();
}

}  // namespace

StoreVerifier::StoreVerifier(std::string path, const StorageDir* directory, std::ostream* out)
    : path_(std::move(path)), directory_(directory), out_(out) {}

StoreVerifier::Findings StoreVerifier::Run() {
  // The two folders may be links.
  for (const std::string& folder : {path_, directory_->log_path(), directory_->state_path()}) {
    kv::Uncache(folder);
  }
  absl::StatusOr<std::unique_ptr<PosixDirectory>> log = PosixDirectory::At(directory_->log_path());
  if (!Passes(kLogPart, log.status())) return findings_;
  log_ = *std::move(log);
  const uint64_t store = CheckSmallFiles();
  if (store != 0) CheckLog(store);
  if (!Passes(kTablesPart, directory_->CheckStateIsThere())) return findings_;
  kv::RocksOptions rocks;
  rocks.path = directory_->state_path();
  rocks.read_only = true;
  const absl::StatusOr<std::unique_ptr<kv::Engine>> tables = kv::OpenRocksEngine(rocks);
  if (!Passes(kTablesPart, tables.status()) || !CheckTables(**tables)) {
    *out_ << kValuesPart << ": not checked, because that needs the tables" << std::endl;
    return findings_;
  }
  const std::unique_ptr<kv::Engine> engine = CheckValues(store, tables->get());
  if (findings_.grave + findings_.unreadable == 0) CheckStart(engine.get());
  return findings_;
}

bool StoreVerifier::Passes(const char* part, const absl::Status& status) {
  if (status.ok()) return true;
  const bool is_damage = absl::IsDataLoss(status);
  ++(is_damage ? findings_.grave : findings_.unreadable);
  *out_ << part << (is_damage ? ": DAMAGED: " : ": NOT CHECKED: ") << status.message() << std::endl;
  return false;
}

void StoreVerifier::NoteMinor(const char* part, const std::string& text) {
  ++findings_.minor;
  *out_ << part << ": DAMAGED: " << text << std::endl;
}

uint64_t StoreVerifier::CheckSmallFiles() {
  const auto manifest = range::Store::ReadManifest(log_.get());
  if (Passes(kSmallFilesPart, manifest.status())) {
    *out_ << "store " << manifest->store_id() << " of cluster " << manifest->cluster_id() << "\n";
    Passes(kSmallFilesPart, CheckOwner(*directory_, *manifest));
  }
  for (const auto& [name, advice] :
       {std::pair("CLOCK", "the node writes it anew"),
        std::pair("HOLD", "it counts as a hold until `rasputin cluster upgrade --release`")}) {
    const absl::StatusOr<std::string> file = log_->ReadFile(name);
    if (absl::IsNotFound(file.status()) || !Passes(kSmallFilesPart, file.status())) continue;
    const absl::string_view body = absl::ClippedSubstr(*file, range::kFileChecksumBytes);
    if (range::FileChecksum(body) == file->substr(0, range::kFileChecksumBytes)) continue;
    NoteMinor(kSmallFilesPart, absl::StrCat("log/", name, "; ", advice));
  }
  if (absl::IsDataLoss(ReadAccessFile(path_).status())) {
    NoteMinor(kSmallFilesPart, "ACCESS; the node fetches the rights again");
  }
  if (!storage::v1::StoreBook().ParseFromString(directory_->ReadStores())) {
    NoteMinor(kSmallFilesPart, "STORES; the node learns the addresses again");
  }
  if (!Quarantine(path_).ReadReplacement().ok()) {
    NoteMinor(kSmallFilesPart, "REPLACES; replace dead stores with `rasputin store replace`");
  }
  if (findings_.grave + findings_.minor + findings_.unreadable == 0) {
    *out_ << kSmallFilesPart << ": sound" << std::endl;
  }
  return manifest.ok() ? manifest->store_id() : StoreOfSegments(directory_->log_path());
}

void StoreVerifier::CheckLog(uint64_t store) {
  consensus::log::LogOptions options;
  options.store = consensus::StoreId(store);
  consensus::log::Recovered recovered;
  const auto folder = DryRunOf(log_.get());
  absl::Status status = consensus::log::SharedLog::Open(options, folder.get(), &recovered).status();
  if (status.ok()) status = CheckAccusedFrame(Quarantine(path_).Damage().value_or(""), log_.get());
  if (!Passes(kLogPart, status)) return;
  *out_ << kLogPart << ": sound (ranges: " << recovered.ranges.size()
        << ", bytes of an unfinished last write: " << recovered.torn_tail_bytes << ")" << std::endl;
}

bool StoreVerifier::CheckTables(const kv::Engine& tables) {
  bool sound = true;
  uint64_t bytes = 0;
  std::string last;
  do {
    const absl::StatusOr<uint64_t> read = kv::VerifyNextTable(tables, &last);
    if (!Passes(kTablesPart, read.status())) sound = false;
    bytes += read.value_or(0);
  } while (!last.empty());
  if (!sound) return false;
  // A scan also shows that each file is the table that the manifest means.
  uint64_t count = 0;
  const std::unique_ptr<kv::EngineIterator> rows = tables.NewIterator("", "");
  for (rows->Seek(""); rows->Valid(); rows->Next()) ++count;
  if (!Passes(kTablesPart, rows->status())) return false;
  *out_ << kTablesPart << ": sound (rows: " << count << ", bytes: " << bytes << ")" << std::endl;
  return true;
}

std::unique_ptr<kv::Engine> StoreVerifier::CheckValues(uint64_t store, kv::Engine* tables) {
  kv::BlobOptions options;
  options.store_id = store;
  options.may_separate = false;
  options.on_damage = [this](const std::string& where) {
    NoteMinor(kValuesPart, where + "; the running node asks other replicas for it");
  };
  auto engine = kv::BlobEngine::Open(
      std::move(options), tables, DryRunOf(PosixBlobFiles::At(directory_->state_path() + "/bulk")));
  if (!Passes(kValuesPart, engine.status())) return nullptr;
  kv::BlobValues* const values = (*engine)->blob();
  uint64_t bytes = 0;
  std::string last;
  do {
    const absl::StatusOr<uint64_t> read = values->VerifyNext(&last);
    if (!Passes(kValuesPart, read.status())) return nullptr;
    bytes += *read;
  } while (!last.empty());
  if (values->damaged_total() == 0) {
    *out_ << kValuesPart << ": sound (bytes: " << bytes << ")" << std::endl;
  }
  return *std::move(engine);
}

void StoreVerifier::CheckStart(kv::Engine* engine) {
  NoPeers alone;
  const auto folder = DryRunOf(log_.get());
  const range::Ports ports{folder.get(), engine, &alone, &alone, &alone};
  if (Passes(kRangesPart, range::Store::Open(range::StoreOptions(), ports, alone.Now()).status())) {
    *out_ << kRangesPart << ": sound (the log and the tables fit together)" << std::endl;
  }
}

}  // namespace rasputin::server
