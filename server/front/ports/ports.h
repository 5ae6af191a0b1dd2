// The interfaces through which the front end reaches clients, the local store and other stores, and
// the values that cross them.
//
// The server implements them with gRPC and peer streams, and tests simulate them. The front end
// calls all ports in its own thread. A port outlives the front end, must not block, and must not
// call back into it. The one exception is that a StorePort may call a completion before it returns.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_PORTS_H_
#define RASPUTIN_SERVER_FRONT_PORTS_PORTS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "consensus/core/types.h"
#include "consensus/wire/forward_request.h"
#include "kv/format/command.h"
#include "range/load/review.h"
#include "range/types/health.h"
#include "range/types/request.h"
#include "range/types/store_summary.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/ports/rpc.h"

namespace rasputin::server {

using consensus::ClockReading;
using consensus::Duration;
using consensus::Instant;
using consensus::RangeId;
using consensus::StoreId;
using range::LedRange;
using range::ReplicaCounts;

struct CallStep;  // See call_timeline.h.

// How a call ended, in gRPC's terms.
struct CallResult {
  absl::StatusCode code = absl::StatusCode::kOk;  // The numbers are those of gRPC.
  std::string message;  // One sentence for the user. It contains no keys or values.
  absl::Cord body;      // The encoded response on success. It is empty for a stream.
  // On failure, an encoded google.rpc.Status with an ErrorDetail, for `grpc-status-details-bin`.
  std::string details;
};

// Further messages of a client's stream.
struct CallInput {
  std::vector<absl::Cord> messages;
  bool ended = false;  // The client has closed its side in good order, so these are the last.
};

// Receives the answer to a call. The front end does not own it, and forgets it after Done.
class CallCompletion {
 public:
  // Takes one encoded response of a stream. Returns true if the next page may follow at
  // once. After false, the next page waits for FrontEnd::Resume.
  virtual bool Page(absl::Cord response) = 0;
  // Says that the response of a unary call has `bytes` and comes in parts: each Page is one, and
  // the body of the result is the last. A part ends between two fields at any depth, or behind the
  // tag and the length of a nested message. A message has each field once, and the elements of a
  // repeated one in a row. If the call fails after this, its client gets no response.
  // In kEtcdWatch, it says the same of the next response, which ends with its last byte.
  virtual void AnnounceResponse(uint64_t /*bytes*/) {}
  // Ends the call. The front end calls this exactly once, unless the call was cancelled.
  virtual void Done(CallResult result) = 0;
  // Reports, before Done, that the front end has freed the request and only holds a refusal back.
  virtual void OnRequestFreed() {}
  // Reports, before Done, that `count` operations of a pipeline's message have ended with `code`.
  // `method` is their single call, or kPipeline if they have none.
  virtual void OnOperations(Rpc /*method*/, absl::StatusCode /*code*/, uint32_t /*count*/) {}
  // Reports, before Done, where the call has waited. Most calls are too fast for that.
  virtual void OnStep(const CallStep& /*step*/) {}
  // The messages of one pipeline share a number that no other stream has. 0 means no stream.
  virtual uint64_t stream_number() const { return 0; }
  // Takes the messages that have arrived behind the request. If there are none and the stream goes
  // on, this asks for more, and FrontEnd::Resume follows when they are there. kEtcdWatch and
  // kEtcdLeaseKeepAlive use it beside Page, so for them a Resume may mean either or both.
  virtual CallInput TakeInput() { return {{}, true}; }
  // For those two calls, returns whether a Page that has returned false is still not taken.
  virtual bool IsPageWaiting() const { return false; }

 protected:
  ~CallCompletion() = default;
};

// Says what answers may show to a caller. It never changes.
class Sight {
 public:
  virtual bool ShowsCollection(const std::string& name) const = 0;
  virtual bool ShowsAllRanges() const = 0;
  // Cuts the bounds of a range to the caller's keys in its collection. Returns false if he has none
  // in the range.
  virtual bool Cut(const std::string& collection, range::RangeDescriptor* range) const = 0;
  // These return whether the caller has the right on all keys in [start, end) of the collection. An
  // empty `end` lies above all keys.
  virtual bool MayRead(const std::string& collection, const std::string& start,
                       const std::string& end) const = 0;
  virtual bool MayWrite(const std::string& collection, const std::string& start,
                        const std::string& end) const = 0;
  // Returns the intervals [start, end) of the collection that the caller may write, in any order.
  virtual std::vector<std::pair<std::string, std::string>> ListWritable(
      const std::string& /*collection*/) const {
    return {};
  }
  // Returns the names and patterns of the collections in which the caller may read all keys.
  virtual std::vector<std::string> ListReadableCollections() const { return {}; }

 protected:
  ~Sight() = default;
};

// What the front end must know of an admitted caller. The default stands for an anonymous one.
struct Caller {
  std::string user;
  std::string credential_id;        // The id of the token, or the key id of the certificate.
  uint64_t expires_at_seconds = 0;  // When that credential expires.
  uint64_t client_id_mask = 0;      // See storage.v1.UserRecord.
  bool is_admin = false;            // The caller may act on the tokens of others.
  const Sight* sight = nullptr;     // With null, the caller sees everything.
  bool operates = false;            // The caller may act on the leases and backups of others.
  // These are the user's limit [T-140]. A rate of 0 has none.
  uint64_t operations_per_second = 0;
  uint64_t bytes_per_second = 0;
};

// What a caller who is no user of the cluster has shown at the port of a keyspace. The keyspace's
// own users judge it. The default stands for somebody who has shown nothing at an open port.
struct EtcdUser {
  std::string token;        // Nobody has checked it yet.
  std::string common_name;  // It is that of a certificate from the port's own authority.
  bool needs_user = false;  // The visitor is refused even if the keyspace has no authentication.
  bool is_probe = false;    // The node itself asks, to answer a probe of its health.
  bool over_tls = false;    // The connection is encrypted.
  // It may be empty. The front end calls it as soon as a token, name or password has proved a user
  // of the keyspace, and before any response. A repeat does nothing.
  std::function<void(const std::string& user)> on_recognized = nullptr;
};

struct ClientCall {
  Rpc method = Rpc::kKvGet;
  absl::Cord request;                 // The encoded request message, verbatim.
  Instant deadline = Instant::max();  // With max(), FrontOptions::call_duration_max applies.
  CallCompletion* completion = nullptr;
  const Caller* caller = nullptr;  // It lives as long as `completion`. Null means anonymous.
  // A call of etcd's API concerns the collection with this id, whose port has taken it.
  uint64_t keyspace = 0;
  bool needs_leader = false;  // Its client has sent the metadata `hasleader: true`.
  // It lives as long as `completion`, and counts only without `caller`. Null means the default.
  const EtcdUser* etcd_user = nullptr;
};

// A member of a range as its leader sees it; see admin.v1.MemberStatus.
struct MemberSummary {
  uint64_t replica_id = 0;
  StoreId store;
  uint64_t match_index = 0;
  bool bound = false;
  bool supported = false;
  bool needs_snapshot = false;
};

// What a front end needs to know of one local replica.
struct ReplicaSummary {
  range::RangeDescriptor descriptor;
  StoreId leader_store;  // Not set if no leader is known.
  bool serving = false;  // The replica leads and has a valid lease.
  uint64_t term = 0;
  uint64_t committed_index = 0;
  uint64_t applied_index = 0;
  uint64_t last_index = 0;
  Duration lease_left{};
  uint64_t approximate_bytes = 0;
  std::vector<MemberSummary> members;  // Empty unless the replica leads.
  range::VersionSummary versions;
  bool halted = false;  // The replica neither applies nor serves.
};

// The local store.
class StorePort {
 public:
  virtual ~StorePort() = default;
  // Answers to request.completion exactly once, during this call or later.
  virtual void Submit(const ClockReading& now, range::Request request) = 0;
  // See range::Store::TransferLease.
  virtual absl::Status TransferLease(const ClockReading& now, RangeId range, StoreId target) = 0;
  // Applies the change if the store leads the range at this generation, and answers exactly once.
  // kOk means that the change is in force. kFailedPrecondition means that a later attempt may
  // succeed, for example after a learner has caught up. kInvalidArgument is final.
  virtual void ChangeReplicas(const ClockReading& now, RangeId range,
                              consensus::Generation generation, const range::ReplicaChange& change,
                              range::Completion* completion) = 0;
  // Returns nullopt if the store holds no replica of the range.
  virtual std::optional<ReplicaSummary> FindReplica(const ClockReading& now,
                                                    RangeId range) const = 0;
  // See range::Store::FindAbsorbed.
  virtual std::optional<storage::v1::AbsorbedRange> FindAbsorbed(RangeId range) const = 0;
  virtual ReplicaCounts CountReplicas(const ClockReading& now) const = 0;
  // See range::Store::ReviewRanges, DescribeLoad, CarryLoad, ListLoads and TotalLoad.
  virtual std::vector<range::RangeReview> ReviewRanges(const ClockReading& now,
                                                       const range::ReviewOptions& options,
                                                       bool* more) = 0;
  virtual std::optional<range::RangeReview> DescribeLoad(const ClockReading& now, RangeId range,
                                                         bool briefly) = 0;
  virtual void CarryLoad(const ClockReading& now, const range::RangeDescriptor& merged,
                         const type::v1::RangeLoad& before) = 0;
  virtual std::vector<type::v1::RangeLoad> ListLoads(const ClockReading& now, size_t max) = 0;
  virtual type::v1::RangeLoad TotalLoad(const ClockReading& now) = 0;
  // See range::Store::Tallies. Null means that the store counts nothing.
  virtual std::vector<range::RangeTally>* Tallies() { return nullptr; }
  // See range::Store::ShownDirectly.
  virtual uint64_t ShownDirectly(uint64_t /*keyspace*/) const { return 0; }
  // Lists the ranges that the store leads with a valid lease, ordered by id.
  virtual std::vector<LedRange> ListLed(const ClockReading& now) const = 0;
  virtual range::CopyReport ReportCopies(const ClockReading& /*now*/) const { return {}; }
  virtual range::Fitness OwnFitness() const { return range::Fitness::kWell; }
  // See range::Store::health. Null means that the store knows of no trouble.
  virtual const range::Health* Health() const { return nullptr; }
  // See range::Store::SetStores.
  virtual void SetStores(const std::vector<type::v1::StoreDescriptor>& /*stores*/) {}
  // See range::Store::ListSupporting.
  virtual std::vector<StoreId> ListSupporting(const ClockReading& now) const = 0;
  // See range::Store::ClockVersion, TakeStaleLocks and StaleLocksDue.
  virtual uint64_t ClockVersion(const ClockReading& now) = 0;
  virtual std::vector<range::StaleLock> TakeStaleLocks(const ClockReading& now) = 0;
  virtual Instant StaleLocksDue() const = 0;
  virtual const storage::v1::StoreManifest& manifest() const = 0;
};

using consensus::wire::ForwardKind;

// The body of a kDescribeRange request that asks for the short answer.
inline constexpr char kBriefly[] = "briefly";
// This body asks for the short answer with `hot_keys`, which are full keys there.
inline constexpr char kWithHotKeys[] = "hot keys";

// A request on its way to another store. It travels at most api::kHopsMax hops.
using ForwardRequest = consensus::wire::BasicForwardRequest<kv::Operation, kv::RequestId>;

struct ForwardReply {
  uint64_t id = 0;
  range::Response response;
  // It answers a write without an id, whose origin would wait for a lost reply until the deadline.
  // This is not sent.
  bool is_unrepeatable = false;
  // How the store has spent its time on the request, or on the one that an inquiry is about. It is
  // absent if that was less than range::kPhasesReportedFrom, and from programs of version 0.5.0.
  std::optional<range::PhaseTimes> phases{};
};

// The front ends of other stores.
class PeerPort {
 public:
  virtual ~PeerPort() = default;
  // Sends a request. Returns false if nothing was written, because there is no connection or its
  // queue is full. After true the request may have been written, and either a reply or
  // FrontEnd::OnPeerBroken follows.
  virtual bool Forward(StoreId to, ForwardRequest request) = 0;
  // Answers a request that came through FrontEnd::OnForward. The reply may get lost.
  virtual void Reply(StoreId to, ForwardReply reply) = 0;
  // Returns whether the request or reply with this id still waits for the link, so that a small one
  // which is sent now may overtake it [H-28].
  virtual bool IsHeldBack(StoreId /*to*/, uint64_t /*id*/) const { return false; }
};

// Learns where the stores of the cluster are.
class StoresPort {
 public:
  virtual ~StoresPort() = default;
  // Reports all stores that the meta range lists, and the newest known descriptor of the meta
  // range.
  virtual void OnStores(const std::vector<type::v1::StoreDescriptor>& stores,
                        const range::RangeDescriptor& meta_range) = 0;
};

// The cluster versions in this store's manifest; see admin.v1.StoreVersion.
struct RecordedVersions {
  uint32_t prepared = 0;
  uint32_t in_force = 0;
  std::string write_error;
  uint32_t held_at = 0;
};

// Writes cluster versions into the manifest.
class VersionPort {
 public:
  virtual ~VersionPort() = default;
  // Begins to raise both numbers. The attempt may fail or be dropped, so the caller repeats it.
  virtual void Record(uint32_t prepared, uint32_t in_force) = 0;
  // Begins to save that an operator holds the cluster at `version`. With 0 it ends the hold. The
  // attempt may fail too.
  virtual void Hold(uint32_t /*version*/) {}
  // Returns what is durable.
  virtual RecordedVersions recorded() const = 0;
};

// Receives the automatic decisions of this store, for the server's log and metrics.
class DecisionsPort {
 public:
  virtual ~DecisionsPort() = default;
  // Reports a new decision. Repetitions are left out; see server/front/autopilot/decision_log.h.
  virtual void OnDecision(const type::v1::Decision& decision) = 0;
};

// Leads from one state of the rights to the same or a later one.
struct PermissionsUpdate {
  storage::v1::AccessPosition position;
  bool from_start = false;  // The entries replace all earlier ones.
  std::vector<storage::v1::AccessEntry> entries;
  ClockReading read_at;  // No change that was acknowledged before this time is missing.
};

// Keeps this node's copy of the rights.
class PermissionsPort {
 public:
  virtual ~PermissionsPort() = default;
  // Takes the result of each complete read. The first update continues from Confirmed().
  virtual void OnPermissions(PermissionsUpdate update) = 0;
  // Returns the newest state that is in force and would survive a restart.
  virtual storage::v1::AccessPosition Confirmed() const = 0;
};

// Each kind of work has its own threads, so that none waits behind another.
enum class WorkKind : uint8_t { kPasswords, kFiles };

// Runs work that computes for long or blocks, outside the event loop.
class WorkerPort {
 public:
  virtual ~WorkerPort() = default;
  // Returns how many threads the kind has.
  virtual size_t CountThreads(WorkKind kind) const = 0;
  // Runs `work` on another thread, and later `done` in the front end's, unless that is gone.
  virtual void Run(WorkKind kind, std::function<void()> work, std::function<void()> done) = 0;
};

struct FrontPorts {
  StorePort* store = nullptr;
  PeerPort* peers = nullptr;
  StoresPort* stores = nullptr;            // May be null.
  DecisionsPort* decisions = nullptr;      // May be null.
  PermissionsPort* permissions = nullptr;  // May be null. The rights are not followed then.
  VersionPort* versions = nullptr;         // May be null; the store then hinders upgrades.
  WorkerPort* workers = nullptr;           // May be null. The front end then does that work itself.
};

using CallId = uint64_t;

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_PORTS_H_
