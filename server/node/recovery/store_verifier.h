// Verifies a stopped store: its small files, log, tables and blob files, and that they fit
// together.
//
// It reads with the code of a starting node, past the page cache, and changes no data. It cannot
// tell whether sound files are the newest ones, or agree with other replicas. Not thread-safe.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_STORE_VERIFIER_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_STORE_VERIFIER_H_

#include <cstdint>
#include <memory>
#include <ostream>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/log/segment_file.h"
#include "kv/engine/engine.h"
#include "server/node/storage/storage_dir.h"

namespace rasputin::server {

class StoreVerifier {
 public:
  struct Findings {
    uint64_t grave = 0;       // Such damage would take the store out of service.
    uint64_t minor = 0;       // A node runs in spite of such damage.
    uint64_t unreadable = 0;  // An error other than damage has prevented a check.
  };

  // `directory` is the locked `path`. Each check and each finding is one line in `out`.
  StoreVerifier(std::string path, const StorageDir* directory, std::ostream* out);

  Findings Run();  // Call it once.

 private:
  // Reports a failure, and returns whether there was none.
  bool Passes(const char* part, const absl::Status& status);
  void NoteMinor(const char* part, const std::string& text);
  // Returns the id of the store, or 0 if it is unknown.
  uint64_t CheckSmallFiles();
  void CheckLog(uint64_t store);
  bool CheckTables(const kv::Engine& tables);
  // Returns the engine with its large values, or null.
  std::unique_ptr<kv::Engine> CheckValues(uint64_t store, kv::Engine* tables);
  void CheckStart(kv::Engine* engine);

  const std::string path_;
  const StorageDir* const directory_;
  std::ostream* const out_;
  std::unique_ptr<consensus::log::SegmentDirectory> log_;
  Findings findings_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_STORE_VERIFIER_H_
