// Implementation of lease_trace.h: how the steps of the specification show from outside.

#include "consensus/lease/testing/lease_trace.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <variant>

namespace rasputin::consensus::lease {
namespace {

constexpr int64_t kRateUnit = 1'000'000;  // The rate of a clock without error.

int64_t Nanoseconds(Instant instant) { return instant.time_since_epoch().count(); }

bool IsRefusal(const LeaseMessage& message) {
  const auto* reply = std::get_if<SupportReply>(&message.body);
  return reply != nullptr && !reply->supported;
}

}  // namespace

LeaseTrace::LeaseTrace(const LeaseOptions& options, const std::vector<StoreId>& stores,
                       std::function<Instant(StoreId)> clock)
    : options_(options), clock_(std::move(clock)) {
  for (StoreId holder : stores) {
    for (StoreId grantor : stores) {
      if (holder == grantor) continue;
      Pair& pair = pairs_[{holder, grantor}];
      pair.holder = holder;
      pair.grantor = grantor;
      pair.holder_clock = clock_(holder);
      pair.grantor_clock = clock_(grantor);
    }
  }
}

void LeaseTrace::OnStart(StoreId store) {
  for (auto& [stores, pair] : pairs_) {
    if (pair.holder == store) pair.holder_starts = true;
    if (pair.grantor != store) continue;
    Line(&pair) << "grantor_restarts " << Nanoseconds(clock_(store)) << '\n';
    pair.lowest_in_memory = pair.lowest_on_disk;
  }
}

void LeaseTrace::OnDelivery(const LeaseMessage& message) { delivered_ = message; }

void LeaseTrace::OnEffects(StoreId store, const LeaseEffects& effects) {
  if (delivered_.has_value()) TraceDelivery(*delivered_, effects);
  delivered_.reset();
  for (const PairState& state : effects.persist) TraceRecord(store, state);
  for (const LeaseMessage& message : effects.send) {
    const auto* request = std::get_if<SupportRequest>(&message.body);
    if (request == nullptr) continue;
    Line(&pairs_.at({store, message.to}))
        << "ask " << request->epoch.value() << ' ' << request->round.value() << ' '
        << request->length.count() << '\n';
  }
}

void LeaseTrace::TraceDelivery(const LeaseMessage& message, const LeaseEffects& effects) {
  if (const auto* request = std::get_if<SupportRequest>(&message.body)) {
    // A refusal leaves at once. A grant binds from now on, even if its answer waits for the disk.
    if (std::any_of(effects.send.begin(), effects.send.end(), IsRefusal)) return;
    Pair& pair = pairs_.at({message.from, message.to});
    Line(&pair) << "grant " << request->epoch.value() << ' ' << request->round.value() << '\n';
    pair.lowest_in_memory = request->epoch;
    return;
  }
  // An answer for another epoch is as good as lost. If the holder used it, its table would show it.
  const auto& reply = std::get<SupportReply>(message.body);
  Pair& pair = pairs_.at({message.to, message.from});
  if (!reply.supported || reply.epoch != pair.epoch) return;
  Line(&pair) << "hear " << reply.epoch.value() << ' ' << reply.round.value() << '\n';
}

// A record that is handed to the disk shows the memory of the store in both of its roles.
void LeaseTrace::TraceRecord(StoreId store, const PairState& state) {
  Pair& held = pairs_.at({store, state.peer});
  if (held.holder_starts) {
    Line(&held) << "holder_restarts " << state.own_epoch.value() << ' '
                << Nanoseconds(clock_(store)) << '\n';
  } else if (state.own_epoch != held.epoch) {
    Line(&held) << "epoch " << state.own_epoch.value() << '\n';
  }
  // Whatever the table still offers must be allowed at the new epoch too, so it is told again.
  if (state.own_epoch != held.epoch) held.support = Support();
  held.holder_starts = false;
  held.epoch = state.own_epoch;

  Pair& granted = pairs_.at({state.peer, store});
  const Epoch lowest = std::max(Epoch(1), state.lowest_accepted);
  if (lowest == granted.lowest_in_memory) return;
  Line(&granted) << "expire " << lowest.value() << '\n';
  granted.lowest_in_memory = lowest;
}

void LeaseTrace::OnDurable(StoreId store, const PairState& state) {
  Pair& pair = pairs_.at({state.peer, store});
  const Epoch lowest = std::max(Epoch(1), state.lowest_accepted);
  if (lowest == pair.lowest_on_disk) return;
  Line(&pair) << "persist " << lowest.value() << '\n';
  pair.lowest_on_disk = lowest;
}

void LeaseTrace::OnTable(StoreId store, const LeaseTable& table) {
  for (auto& [stores, pair] : pairs_) {
    if (pair.grantor == store && table.LowestAccepted(pair.holder) != pair.lowest_in_table) {
      pair.lowest_in_table = table.LowestAccepted(pair.holder);
      Line(&pair) << "lowest " << pair.lowest_in_table.value() << '\n';
    }
    if (pair.holder != store) continue;
    const Support support = table.SupportFrom(pair.grantor);
    if (support.epoch == pair.support.epoch && support.until == pair.support.until) continue;
    pair.support = support;
    if (!support.epoch.IsSet() || support.until.boot <= clock_(store)) continue;
    Line(&pair) << "counts " << support.epoch.value() << ' ' << Nanoseconds(support.until.boot)
                << '\n';
  }
}

void LeaseTrace::Print(const std::string& name, std::ostream* out) const {
  const int64_t error = std::llround(options_.clock_rate_error_max * kRateUnit);
  for (const auto& [stores, pair] : pairs_) {
    *out << "stores " << options_.lease_duration.count() << ' ' << PromiseDuration(options_).count()
         << ' ' << kRateUnit - error << ' ' << kRateUnit + error << ' ' << name << "/holder"
         << pair.holder.value() << "/grantor" << pair.grantor.value() << '\n'
         << pair.lines.str() << "end\n";
  }
}

std::ostream& LeaseTrace::Line(Pair* pair) {
  const Instant holder_clock = clock_(pair->holder);
  const Instant grantor_clock = clock_(pair->grantor);
  if (holder_clock != pair->holder_clock || grantor_clock != pair->grantor_clock) {
    pair->lines << "elapse " << (holder_clock - pair->holder_clock).count() << ' '
                << (grantor_clock - pair->grantor_clock).count() << '\n';
  }
  pair->holder_clock = holder_clock;
  pair->grantor_clock = grantor_clock;
  return pair->lines;
}

}  // namespace rasputin::consensus::lease
