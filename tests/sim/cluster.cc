// Wiring of machines, network and checkers; see cluster.h.

#include "tests/sim/cluster.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "api/nodes/node_of_store.h"
#include "api/route/full_key.h"
#include "consensus/wire/frame.h"
#include "rasputin/type/v1/comparison.pb.h"
#include "server/front/routing/forward_frame.h"

namespace rasputin::sim {
namespace {

namespace wire = consensus::wire;
using range::RangeDescriptor;
using range::RangeId;

constexpr uint64_t kSamplesPerLogSample = 40;

// Simulated work takes no processor time. So each machine is at its limit, at ease, or without a
// measurement, and that changes every eight seconds.
std::optional<type::v1::ProcessorLoad> MadeUpProcessorLoad(uint64_t seed, int node,
                                                           consensus::Instant now) {
  const auto phase = static_cast<uint64_t>(now.time_since_epoch() / std::chrono::seconds(8));
  Random random = Random(seed).Fork(1000 + static_cast<uint64_t>(node)).Fork(phase);
  if (random.Chance(0.15)) return std::nullopt;
  type::v1::ProcessorLoad load;
  load.set_used_cores(random.Chance(0.5) ? 1 : 0.1);
  load.set_spare_cores(1 - load.used_cores());
  return load;
}

}  // namespace

Cluster::Cluster(const ClusterOptions& options)
    : options_(options),
      random_(options.seed),
      network_(&scheduler_, random_.Fork(1),
               options.stores + options.replacements + options.clients),
      checkers_(&scheduler_, this),
      coverage_(&scheduler_, this) {
  scheduler_.set_trace(options.trace);
  coverage_.set_placement(options.placement);
  network_.SetBehaviour(options.link);
  if (options.link.bytes_per_second > 0) {
    streams_ = std::make_unique<PeerStreams>(&scheduler_, &network_,
                                             [this](int number) -> Node& { return node(number); });
  }
  for (int number = 0; number < options_.stores; ++number) {
    const int machine = options_.machines.empty() ? number : options_.machines[number];
    const bool known = static_cast<size_t>(machine) < options_.clocks.size();
    AddNode(known ? options_.clocks[static_cast<size_t>(machine)] : ClockErrors(), machine);
  }
}

int Cluster::MachineOf(int node) const { return node < stores() ? machines_[node] : node; }

std::vector<int> Cluster::StoresBeside(int node) const {
  std::vector<int> beside;
  for (int other = 0; other < stores(); ++other) {
    if (MachineOf(other) == MachineOf(node)) beside.push_back(other);
  }
  return beside;
}

type::v1::StoreDescriptor Cluster::DescribeStore(int machine, uint32_t number) const {
  type::v1::StoreDescriptor store;
  if (options_.zones != 0) {
    (*store.mutable_locality())["zone"] =
        absl::StrCat("z", static_cast<uint64_t>(machine) % options_.zones);
  }
  if (options_.machines.empty()) return store;
  store.set_peer_address(absl::StrCat("machine", machine + 1, ":", number));
  if (number > 1) api::SetNode(absl::StrCat("machine", machine + 1, ":1"), number, &store);
  return store;
}

void Cluster::AddNode(const ClockErrors& clock, int machine) {
  NodeOptions node;
  node.number = stores();
  machines_.push_back(machine);
  network_.ShareMachine(node.number, machine);
  node.store = options_.store;
  node.blob = options_.blob;
  node.speed = options_.speed;
  node.cold_one_in = options_.cold_one_in;
  node.hashes_bytes = options_.hashes_bytes;
  node.front_end = options_.front_ends;
  node.patient_connections = options_.patient_connections;
  node.watches_connections = streams_ == nullptr;
  node.front = options_.front;
  node.front.autopilot = options_.autopilot;
  if (options_.autopilot.enabled && options_.placement) {
    node.front.processor_load = [seed = options_.seed,
                                 number = node.number](consensus::Instant now) {
      return MadeUpProcessorLoad(seed, number, now);
    };
  }
  node.front.fair = options_.fair;
  // With tight limits, a few refused calls are enough to form a line [C-65].
  node.front.parked_requests_max =
      std::min(node.front.parked_requests_max, options_.fair.range_requests_max);
  node.front.placement = options_.placement;
  node.front.placement_rules = options_.placement_rules;
  node.front.stores_period = options_.stores_period;
  if (options_.settings) node.front.settings = options_.settings(node.number);
  node.clock = clock;
  node.before_start = [this](int number) {
    if (start_listener_ != nullptr) start_listener_(number);
  };
  const auto tag = 100 + static_cast<uint64_t>(node.number);
  nodes_.push_back(std::make_unique<Node>(node, &scheduler_, random_.Fork(tag),
                                          static_cast<NodeListener*>(this)));
}

int Cluster::DrawPatience() {
  if (!patience_.Chance(options_.leave_chance)) return 0;
  return 1 + static_cast<int>(patience_.Below(uint64_t{2} << patience_.Below(6)));
}

bool Cluster::AddStore(uint64_t id, int machine) {
  storage::v1::StoreManifest manifest;
  *manifest.mutable_bootstrap() = MakeBootstrapRecord();
  manifest.set_cluster_id(manifest.bootstrap().cluster_id());
  manifest.set_store_id(id);
  manifest.set_joined(true);
  return AddStore(manifest, machine);
}

bool Cluster::AddStore(const storage::v1::StoreManifest& manifest, int machine) {
  const uint64_t id = manifest.store_id();
  if (id > static_cast<uint64_t>(options_.stores + options_.replacements)) return false;
  CHECK_GT(id, nodes_.size());
  // Ids that were given and are not used.
  while (nodes_.size() + 1 < id) {
    AddNode(ClockErrors(), stores());
    nodes_.back()->Retire();
  }
  AddNode(ClockErrors(), options_.machines.empty() ? stores() : MachineOf(machine));
  Node& added = *nodes_.back();
  *added.clock() = *node(machine).clock();
  const absl::Status status = added.Bootstrap(manifest);
  CHECK(status.ok()) << status.ToString();
  added.Start();
  return true;
}

Cluster::~Cluster() = default;

storage::v1::BootstrapRecord Cluster::MakeBootstrapRecord() {
  storage::v1::BootstrapRecord record;
  record.set_cluster_id(kClusterId);
  record.set_cluster_version(options_.cluster_version);
  std::map<int, std::vector<uint64_t>> ids;  // The keys are machines.
  for (int number = 0; number < options_.stores; ++number) {
    std::vector<uint64_t>& beside = ids[MachineOf(number)];
    beside.push_back(static_cast<uint64_t>(number) + 1);
    type::v1::StoreDescriptor* store = record.add_stores();
    *store = DescribeStore(MachineOf(number), static_cast<uint32_t>(beside.size()));
    store->set_store_id(beside.back());
  }
  const auto add_range = [&](uint64_t id, uint64_t collection, const std::string& end,
                             int replicas) {
    RangeDescriptor* descriptor = record.add_ranges();
    descriptor->set_range_id(id);
    descriptor->set_generation(1);
    descriptor->set_collection_id(collection);
    descriptor->set_start_key(api::KeyPrefix(collection));
    descriptor->set_end_key(end);
    for (int number = 0; number < replicas; ++number) {
      type::v1::ReplicaDescriptor* replica = descriptor->add_replicas();
      replica->set_replica_id(static_cast<uint64_t>(number) + 1);
      // The stores of a machine take its ranges in turn.
      const std::vector<uint64_t>& beside = ids.at(number);
      replica->set_store_id(beside[(id - api::kMetaRangeId) % beside.size()]);
    }
    descriptor->set_next_replica_id(static_cast<uint64_t>(replicas) + 1);
  };
  add_range(api::kMetaRangeId, api::kMetaCollectionId, api::KeyPrefix(api::kDefaultCollectionId),
            options_.stores - options_.spares);
  for (int i = 0; i <= options_.idle_ranges; ++i) {
    const std::string start = record.ranges(i).end_key();
    const std::string end = api::FullKey(api::kDefaultCollectionId, absl::StrCat("z", 100 + i));
    add_range(api::kMetaRangeId + 1 + static_cast<uint64_t>(i), api::kDefaultCollectionId,
              i < options_.idle_ranges ? end : "", options_.replicas);
    record.mutable_ranges(i + 1)->set_start_key(start);
  }
  type::v1::Collection* collection = record.add_collections();
  collection->set_id(api::kDefaultCollectionId);
  collection->set_name("default");
  collection->set_type(type::v1::COLLECTION_TYPE_KV);
  collection->set_ready(true);
  return record;
}

void Cluster::Start(const std::set<int>& absent) {
  const storage::v1::BootstrapRecord record = MakeBootstrapRecord();
  first_ranges_.assign(record.ranges().begin(), record.ranges().end());
  for (const RangeDescriptor& range : first_ranges_) checkers_.OnDescriptor(0, range);
  for (auto& node : nodes_) {
    storage::v1::StoreManifest manifest;
    manifest.set_cluster_id(record.cluster_id());
    manifest.set_store_id(static_cast<uint64_t>(node->number()) + 1);
    *manifest.mutable_bootstrap() = record;
    const absl::Status status = node->Bootstrap(manifest);
    CHECK(status.ok()) << status.ToString();
    if (absent.count(node->number()) == 0) node->Start();
  }
  SampleRegularly();
}

void Cluster::SampleRegularly() {
  checkers_.Sample();
  if (++samples_ % kSamplesPerLogSample == 0) checkers_.SampleLogs();
  scheduler_.After(options_.sample_interval, "sample", 0, [this] { SampleRegularly(); });
}

int Cluster::ServingNode(RangeId range) {
  for (int number = 0; number < stores(); ++number) {
    for (const range::ReplicaStatus& replica : node(number).ListReplicas()) {
      if (RangeId(replica.descriptor.range_id()) == range && replica.ReadsByLease()) return number;
    }
  }
  return -1;
}

int Cluster::LeadingNode(RangeId range) {
  int leader = -1;
  consensus::Term term;
  for (int number = 0; number < stores(); ++number) {
    for (const range::ReplicaStatus& replica : node(number).ListReplicas()) {
      if (RangeId(replica.descriptor.range_id()) != range) continue;
      if (replica.role != consensus::Role::kLeader || replica.term < term) continue;
      leader = number;
      term = replica.term;
    }
  }
  return leader;
}

std::map<RangeId, RangeDescriptor> Cluster::KnownRanges() {
  std::map<RangeId, RangeDescriptor> known;
  for (int number = 0; number < stores(); ++number) {
    for (range::ReplicaStatus& replica : node(number).ListReplicas()) {
      RangeDescriptor& best = known[RangeId(replica.descriptor.range_id())];
      if (best.generation() < replica.descriptor.generation()) best = std::move(replica.descriptor);
    }
  }
  return known;
}

void Cluster::SendGroupMessages(int from, int to, std::vector<consensus::Message> messages) {
  scheduler_.Hash(static_cast<uint64_t>(from * 16 + to) << 32 ^ messages.size());
  for (const consensus::Message& message : messages) coverage_.OnMessage(from, to, message);
  if (interceptor_ != nullptr) {
    const auto held = [&](const auto& message) { return interceptor_->Holds(from, to, message); };
    messages.erase(std::remove_if(messages.begin(), messages.end(), held), messages.end());
    if (messages.empty()) return;
  }
  if (!options_.split_frames) {
    SendFrame(from, to, std::move(messages));
    return;
  }
  for (consensus::Message& message : messages) SendFrame(from, to, {std::move(message)});
}

void Cluster::SendFrame(int from, int to, std::vector<consensus::Message> messages) {
  if (streams_ != nullptr) {
    for (consensus::Message& message : messages) streams_->Queue(from, to).Add(std::move(message));
    return;
  }
  if (options_.encode) {
    if (flips_.HitEntries(&messages)) coverage_.Hit(Situation::kEntryDamaged);
    network_.Send(from, to, "group", true, [this, to, bytes = wire::EncodeFrame(messages)] {
      const std::optional<absl::Cord> taken = flips_.Carry(bytes);
      if (!taken.has_value()) return coverage_.Hit(Situation::kFrameDamaged);
      absl::StatusOr<wire::Frame> frame = wire::DecodeFrame(*taken);
      if (!frame.ok() && *taken != bytes) return;  // Only a mutant gets here.
      CHECK(frame.ok()) << frame.status().ToString();
      node(to).DeliverGroupMessages(std::move(frame->messages));
    });
    return;
  }
  network_.Send(from, to, "group", true, [this, to, messages = std::move(messages)] {
    node(to).DeliverGroupMessages(messages);
  });
}

void Cluster::SendLeaseMessage(int from, int to, const consensus::lease::LeaseMessage& message) {
  if (interceptor_ != nullptr && interceptor_->Loses(from, to, message)) return;
  const int64_t wall_us = node(from).clock()->At(scheduler_.now()).wall_us;
  const auto deliver = [this, from, to, wall_us](const consensus::lease::LeaseMessage& arrived) {
    Node& receiver = node(to);
    if (options_.tells_clocks && receiver.alive() && !receiver.paused()) {
      receiver.store()->OnPeerClock(range::StoreId(from + 1),
                                    receiver.clock()->At(scheduler_.now()).boot, wall_us);
    }
    receiver.DeliverLeaseMessage(arrived);
  };
  if (options_.encode) {
    const absl::Cord bytes = wire::EncodeLeaseFrame({message});
    network_.Send(from, to, "support", true, [this, deliver, bytes] {
      const std::optional<absl::Cord> taken = flips_.Carry(bytes);
      if (!taken.has_value()) return coverage_.Hit(Situation::kFrameDamaged);
      absl::StatusOr<wire::LeaseFrame> frame = wire::DecodeLeaseFrame(*taken);
      if (!frame.ok() && *taken != bytes) return;
      CHECK(frame.ok()) << frame.status().ToString();
      for (const auto& decoded : frame->messages) deliver(decoded);
    });
    return;
  }
  network_.Send(from, to, "support", true, [deliver, message] { deliver(message); });
}

void Cluster::OnEvent(int node, const consensus::Event& event) {
  checkers_.OnEvent(node, event);
  coverage_.OnEvent(node, event);
  if (interceptor_ != nullptr) interceptor_->OnEvent(node, event);
  if (event_listener_ != nullptr) event_listener_(node, event);
}

void Cluster::OnDescriptor(int node, const RangeDescriptor& descriptor, bool leads) {
  checkers_.OnDescriptor(node, descriptor);
  coverage_.OnDescriptor(node, descriptor);
  for (const DescriptorListener& listener : descriptor_listeners_) {
    listener(node, descriptor, leads);
  }
}

void Cluster::OnApplied(int node, RangeId range, consensus::Index index, consensus::Term term,
                        const absl::Cord& command) {
  checkers_.OnApplied(node, range, index, term, command);
  coverage_.OnApplied(node, range, index, term, command);
  if (applied_listener_ != nullptr) applied_listener_(node, range, index, command);
}

void Cluster::OnInstalled(int node, RangeId range, consensus::LogPosition position) {
  coverage_.OnInstalled(node, range, position);
}

void Cluster::OnHalt(int node, const range::Halt& halt) {
  const std::string text = absl::StrCat("store ", node + 1, " halts range ", halt.range.value(),
                                        " before entry ", halt.index.value(), ": ", halt.reason);
  scheduler_.Note(text);
  if (!halt.outvoted || !options_.wrong_rows) return checkers_.Report("No False Alarm", text);
  coverage_.Hit(Situation::kReplicaOutvoted);
}

void Cluster::OnCompared(int node, RangeId range, const type::v1::RangeComparison& verdict) {
  coverage_.Hit(Situation::kReplicasCompared);
  if (verdict.outcome() == type::v1::COMPARISON_OUTCOME_EQUAL ||
      verdict.outcome() == type::v1::COMPARISON_OUTCOME_INCOMPLETE || options_.wrong_rows) {
    return;
  }
  checkers_.Report("Equal Replicas",
                   absl::StrCat("store ", node + 1, " finds that those of range ", range.value(),
                                " differ: ", api::MessageText(verdict)));
}

void Cluster::OnDecision(int node, const type::v1::Decision& decision) {
  if (scheduler_.trace()) {
    scheduler_.Note(absl::StrCat("store ", node + 1, " decided: range ", decision.range_id(), ", ",
                                 type::v1::DecisionOutcome_Name(decision.outcome()), ": ",
                                 decision.reason()));
  }
  coverage_.OnDecision(decision);
}

void Cluster::OnRemoved(int node, RangeId range) { coverage_.OnRemoved(node, range); }

void Cluster::OnFrontEndRan(uint64_t refused, bool held_back, uint64_t empty_pages) {
  coverage_.OnFrontEndRan(refused, held_back, empty_pages);
}

void Cluster::OnProcessStarted(int node) {
  checkers_.OnStart(node);
  coverage_.OnProcessStarted(node);
}

void Cluster::OnProcessEnded(int ended, bool closes_sockets) {
  coverage_.OnProcessEnded(ended);
  for (int other = 0; other < stores(); ++other) {
    if (other == ended) continue;
    if (streams_ != nullptr) streams_->Break(ended, other);
    network_.Send(ended, other, "broken", false, [this, other, ended, closes_sockets] {
      node(other).BreakConnection(ended);
      if (closes_sockets) node(other).EndLeaseStream(ended);
    });
  }
}

void Cluster::ResetConnections(int from, int to) {
  if (MachineOf(from) == MachineOf(to)) return;
  network_.Send(from, to, "reset", false, [this, from, to] { node(to).EndLeaseStream(from); });
  network_.Cut(from, to);
  node(from).BreakConnection(to);
}

// To whatever process the store has when it arrives, as in the server, where frames wait for the
// next stream: a process must know answers to its predecessor's requests from its own.
void Cluster::SendForward(int from, int to, server::ForwardRequest request) {
  if (to >= stores()) return;  // A joining store is listed before it exists.
  coverage_.OnForward(request.hops);
  const RealTime held = forward_listener_ == nullptr ? 0 : forward_listener_(from, request);
  if (held == 0 && streams_ != nullptr) {
    streams_->Queue(from, to).Add(server::ToFrame(std::move(request)));
    return;
  }
  auto deliver = [this, from, to, request = std::move(request)] {
    node(to).DeliverForward(from, request);
  };
  if (held > 0) return scheduler_.After(held, "late forward", 0, std::move(deliver));
  network_.Send(from, to, "forward", false, std::move(deliver));
}

bool Cluster::IsHeldBack(int from, int to, uint64_t id) {
  return streams_ != nullptr && streams_->Queue(from, to).IsHeldBack(id);
}

void Cluster::SendForwardReply(int from, int to, server::ForwardReply reply) {
  if (streams_ != nullptr) {
    streams_->Queue(from, to).Add(server::ToFrame(reply));
    return;
  }
  network_.Send(from, to, "forward reply", false, [this, from, to, reply = std::move(reply)] {
    node(to).DeliverForwardReply(from, reply);
  });
}

void Cluster::OnProcessFailed(int number, const absl::Status& status, bool made) {
  ++process_failures_;
  scheduler_.Note("store " + std::to_string(number + 1) + " failed: " + status.ToString());
  const bool damaged =
      absl::IsDataLoss(status) && (number == rolled_back_ || (made && node(number).Damaged()));
  if (damaged && data_loss_listener_ != nullptr) return data_loss_listener_(number);
  // This is the one case in which a damaged value costs a store (range/repair/README.md).
  if (node(number).has_flipped_bits() &&
      absl::StrContains(status.message(), "must replay a split")) {
    ++replays_given_up_;
    return node(number).Retire();
  }
  if (restart_after_failure_ == 0 || !made) {
    checkers_.Report("Process",
                     "store " + std::to_string(number + 1) + " failed: " + status.ToString());
    return;
  }
  scheduler_.After(restart_after_failure_, "restart", static_cast<uint64_t>(number),
                   [this, number] {
                     if (!node(number).alive()) node(number).Start();
                   });
}

}  // namespace rasputin::sim
