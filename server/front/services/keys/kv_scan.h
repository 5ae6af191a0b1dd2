// Serves one call of KvService.Scan, from range to range and one page at a time [T-98].
//
// It reads the next page only when the client is ready for it. The class is not responsible for
// checking the request (kv_calls.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_SCAN_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_SCAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "kv/pairs/scan_page.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/services/keys/kv_sender.h"

namespace rasputin::server {

class KvScan {
 public:
  // With the deadline Instant::max(), the scan lasts while pages arrive. `ranges_count` says
  // whether all ranges know `count_only`. Otherwise the node counts the keys that they list
  // [T-126].
  KvScan(const FrontOptions* options, FrontCounters* counters, api::Router* router,
         Scheduler* scheduler, CallTable* calls, KvSender* sender, ProtectedTimestamps* protections,
         InnerCalls* inner, const OpenCall& call, kv::v1::ScanRequest request, uint64_t collection,
         bool read_index, bool ranges_count);

  Task<CallResult> Run();

 private:
  // What one read of one range has found.
  struct Piece {
    absl::Cord page;  // It lacks `covered`.
    uint64_t rows = 0;
    std::string start;  // The piece covers the keys from here to `end`.
    std::string end;
    bool last = false;
    bool ends_range = false;
  };

  // Returns the whole result as one response, or nullopt if it is too large or has changed while
  // it was read. The request is then as it was.
  Task<RefusalOr<std::optional<absl::Cord>>> ReadAtOnce();
  // Does the same for a count.
  Task<RefusalOr<std::optional<absl::Cord>>> CountAtOnce();
  // Joins the pieces, if they all hold at one moment.
  Task<std::optional<absl::Cord>> Confirm(const std::vector<Piece>* pieces);
  // Makes the request read at the version of a new snapshot.
  Task<RangeAnswer> TakeSnapshot();
  Task<CallResult> SendPages();

  // Takes the piece's keys and rows out of the request.
  Task<RefusalOr<Piece>> ReadChunk();
  // Reads from the range that has the next keys.
  Task<RangeAnswer> ReadPage();
  RangeCall CallForPage(std::string full_key) const;
  // Takes the page's keys out of the scan's bounds. Returns false if no keys are left.
  bool Advance(const kv::ScanPageSummary& read, const range::RangeDescriptor& range,
               absl::Cord* page);
  // Returns whether the client is ready for another page.
  bool Send(absl::Cord page);
  Task<> AwaitClient();

  // Begins to protect the rest of the scan at its version, if that is needed.
  void ProtectRest(bool is_slow);
  void NewProtection();
  Task<> PrepareForLateResume();
  Instant DeadlineOfStep() const;
  Task<> ProtectMeanwhile();

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  CallTable* const calls_;
  KvSender* const sender_;
  ProtectedTimestamps* const protections_;
  InnerCalls* const inner_;
  const CallId id_;
  const Instant deadline_;
  const uint64_t collection_;
  const uint64_t renames_ = router_->renames();  // See RangeCall.
  const bool each_page_;
  const bool counts_;            // The client wants a count, whatever the ranges are asked for.
  bool large_slice_ = false;     // A range has had more to count than fits a small page.
  kv::v1::ScanRequest request_;  // Its bounds and its limit describe what is left.
  const bool without_waiters_;
  bool read_index_;
  Instant reports_at_;  // From this time on, a page without rows is sent as well.
  std::optional<ProtectedTimestamps::Protection> protection_;  // It keeps `request_.at` readable.
  bool protection_refused_ = false;                            // Another try would not help.
  TaskGroup protecting_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_SCAN_H_
