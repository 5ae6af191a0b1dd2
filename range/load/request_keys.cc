// See request_keys.h.
//
// The bodies are walked without a parser, so that no value is copied. The tests build them from
// their protos, which checks the numbers of the fields.

#include "range/load/request_keys.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/base/random/splitmix64.h"
#include "kv/format/item_key.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::range {
namespace {

constexpr size_t kCollectionPartBytes = sizeof(uint64_t);

absl::string_view CollectionPartOf(absl::string_view full_key) {
  return full_key.substr(0, kCollectionPartBytes);
}

// Returns the message at its first field with this number, or nullopt if it has none.
std::optional<kv::WireReader> FieldOfMessage(kv::WireReader message, uint32_t field) {
  while (message.Next()) {
    if (message.field() == field) return message;
  }
  return std::nullopt;
}

uint64_t NumberInMessage(const kv::WireReader& message, uint32_t field) {
  const std::optional<kv::WireReader> found = FieldOfMessage(message, field);
  return found.has_value() && found->type() != kv::WireType::kBytes ? found->number() : 0;
}

// Visits the messages in a repeated field.
template <typename Visit>
void VisitMessages(kv::WireReader message, uint32_t field, const Visit& visit) {
  while (message.Next()) {
    if (message.field() == field && message.type() == kv::WireType::kBytes) {
      visit(message.Message());
    }
  }
}

// Draws the keys of one request with a reservoir.
class RequestKeyDraw {
 public:
  RequestKeyDraw(const absl::Cord& body, uint64_t* random) : body_(body), random_(random) {}

  // Reads a storage.v1.Transaction.
  void Commit() {
    using storage::v1::Transaction;
    using storage::v1::TxnComparison;
    using storage::v1::TxnOperation;
    const kv::WireReader all(body_);
    VisitMessages(all, Transaction::kComparisonsFieldNumber, [this](const kv::WireReader& one) {
      if (FieldOfMessage(one, TxnComparison::kIntervalFieldNumber).has_value()) return;
      Offer(one, TxnComparison::kKeyFieldNumber, false);
    });
    VisitMessages(all, Transaction::kOperationsFieldNumber, [this](const kv::WireReader& one) {
      if (NumberInMessage(one, TxnOperation::kHiddenFieldNumber) != 0) return;
      Offer(one, TxnOperation::kKeyFieldNumber,
            NumberInMessage(one, TxnOperation::kKindFieldNumber) != TxnOperation::KIND_GET);
    });
  }

  // Reads a storage.v1.TxnPart.
  void Part() {
    using storage::v1::TxnComparison;
    using storage::v1::TxnParticipant;
    constexpr uint32_t kParticipants = storage::v1::TxnPart::kParticipantsFieldNumber;
    const kv::WireReader all(body_);
    const std::optional<kv::WireReader> drawn = DrawMessage(all, kParticipants);
    if (!drawn.has_value()) return;
    const uint64_t member = NumberInMessage(*drawn, TxnParticipant::kMemberFieldNumber);
    VisitMessages(all, kParticipants, [&](const kv::WireReader& one) {
      bool skipped = NumberInMessage(one, TxnParticipant::kMemberFieldNumber) != member;
      VisitMessages(one, TxnParticipant::kComparisonsFieldNumber, [&](const kv::WireReader& test) {
        skipped |= FieldOfMessage(test, TxnComparison::kIntervalFieldNumber).has_value();
      });
      VisitMessages(one, TxnParticipant::kWriteFieldNumber, [&](const kv::WireReader& write) {
        skipped |= NumberInMessage(write, storage::v1::TxnOperation::kHiddenFieldNumber) != 0;
      });
      if (skipped) return;
      Offer(one, TxnParticipant::kKeyFieldNumber,
            FieldOfMessage(one, TxnParticipant::kWriteFieldNumber).has_value());
    });
  }

  // Reads a storage.v1.KeyspaceWrite.
  void KeyspaceWrite() {
    const std::optional<kv::WireReader> drawn = DrawMessage(kv::WireReader(body_), kJoined);
    if (!drawn.has_value()) return;
    VisitMessages(*drawn, kJoinedRequest, [this](const kv::WireReader& txn) { EtcdTxn(txn); });
  }

  // Reads a storage.v1.KeyspaceRead.
  void KeyspaceRead() {
    const kv::WireReader all(body_);
    VisitMessages(all, kReadTxn, [this](const kv::WireReader& txn) { EtcdTxn(txn); });
    VisitMessages(all, kReadPage, [this](const kv::WireReader& page) {
      VisitMessages(page, kPageKeys, [this](const kv::WireReader& keys) {
        if (BytesOf(keys, kEtcdKey) + '\0' == BytesOf(keys, kEtcdEnd)) Offer(keys, kEtcdKey, false);
      });
    });
  }

  // `prefix` turns the keys of the body into full keys.
  std::vector<KeyUse> Finish(int collection_type, absl::string_view prefix) const {
    std::vector<KeyUse> uses;
    for (const Offered& one : drawn_) {
      std::string key(prefix);
      kv::CordBytes(body_).AppendTo(one.key, &key);
      for (KeyUse& use : KeysOfRow(collection_type, key, one.writes)) {
        const auto known = std::find_if(uses.begin(), uses.end(), [&use](const KeyUse& other) {
          return other.key == use.key && other.partition == use.partition;
        });
        if (known == uses.end()) {
          uses.push_back(std::move(use));
        } else {
          known->writes |= use.writes;
        }
      }
    }
    return uses;
  }

 private:
  // These are fields of storage/v1/keyspace.proto.
  static constexpr uint32_t kJoined = 1;
  static constexpr uint32_t kJoinedRequest = 2;
  static constexpr uint32_t kReadPage = 3;
  static constexpr uint32_t kReadTxn = 4;
  static constexpr uint32_t kPageKeys = 1;
  // These are fields of etcd's TxnRequest and its parts. A KeyspaceInterval has the last two too.
  static constexpr uint32_t kEtcdCompare = 1;
  static constexpr uint32_t kEtcdSuccess = 2;
  static constexpr uint32_t kEtcdComparedKey = 3;
  static constexpr uint32_t kEtcdComparedEnd = 64;
  static constexpr uint32_t kEtcdRange = 1;
  static constexpr uint32_t kEtcdPut = 2;
  static constexpr uint32_t kEtcdDelete = 3;
  static constexpr uint32_t kEtcdKey = 1;
  static constexpr uint32_t kEtcdEnd = 2;

  struct Offered {
    kv::ByteSpan key;
    bool writes;
  };

  void EtcdTxn(const kv::WireReader& txn) {
    VisitMessages(txn, kEtcdCompare, [this](const kv::WireReader& one) {
      if (!FieldOfMessage(one, kEtcdComparedEnd).has_value()) Offer(one, kEtcdComparedKey, false);
    });
    VisitMessages(txn, kEtcdSuccess, [this](const kv::WireReader& step) {
      for (const uint32_t kind : {kEtcdRange, kEtcdPut, kEtcdDelete}) {
        VisitMessages(step, kind, [&](const kv::WireReader& one) {
          if (kind != kEtcdPut && FieldOfMessage(one, kEtcdEnd).has_value()) return;
          Offer(one, kEtcdKey, kind != kEtcdRange);
        });
      }
    });
  }

  std::string BytesOf(const kv::WireReader& message, uint32_t field) const {
    std::string bytes;
    const std::optional<kv::WireReader> found = FieldOfMessage(message, field);
    if (found.has_value() && found->type() == kv::WireType::kBytes) {
      kv::CordBytes(body_).AppendTo(found->span(), &bytes);
    }
    return bytes;
  }

  std::optional<kv::WireReader> DrawMessage(const kv::WireReader& message, uint32_t field) {
    std::optional<kv::WireReader> drawn;
    uint64_t count = 0;
    VisitMessages(message, field, [&](const kv::WireReader& one) {
      if (api::NextSplitMix64(random_) % ++count == 0) drawn = one;
    });
    return drawn;
  }

  void Offer(const kv::WireReader& message, uint32_t key_field, bool writes) {
    const std::optional<kv::WireReader> key = FieldOfMessage(message, key_field);
    if (!key.has_value() || key->type() != kv::WireType::kBytes) return;
    if (++offered_ <= kRequestKeysMax) return drawn_.push_back({key->span(), writes});
    const uint64_t slot = api::NextSplitMix64(random_) % offered_;
    if (slot < kRequestKeysMax) drawn_[slot] = {key->span(), writes};
  }

  const absl::Cord& body_;
  uint64_t* const random_;
  std::vector<Offered> drawn_;
  uint64_t offered_ = 0;
};

}  // namespace

std::vector<KeyUse> KeysOfRow(int collection_type, absl::string_view key, bool writes) {
  if (key.size() < kCollectionPartBytes) return {};
  if (collection_type == type::v1::COLLECTION_TYPE_TIMESERIES) return {};
  if (collection_type != type::v1::COLLECTION_TYPE_LOG &&
      collection_type != type::v1::COLLECTION_TYPE_OBJECT) {
    return {{std::string(key), writes}};
  }
  const std::optional<kv::ItemKeyParts> item = kv::ParseItemKey(UserKey(key));
  if (!item.has_value() || item->position.empty()) return {};
  KeyUse use{absl::StrCat(CollectionPartOf(key), item->name), writes, /*is_item=*/true};
  if (collection_type == type::v1::COLLECTION_TYPE_LOG) {
    const kv::LogKeyParts parts = kv::ParseLogPosition(item->position);
    if (parts.row != kv::LogRow::kHead || !writes) return {};
    use.partition = static_cast<uint16_t>(parts.partition);
  }
  return {std::move(use)};
}

std::vector<KeyUse> KeysOfRequest(int collection_type, kv::Operation operation,
                                  absl::string_view first_key, const absl::Cord& body,
                                  uint64_t* random) {
  using kv::Operation;
  RequestKeyDraw draw(body, random);
  // Other requests to a keyspace name its rows, which are not the keys of its users.
  if (collection_type == type::v1::COLLECTION_TYPE_ETCD) {
    if (operation == Operation::kKeyspaceWrite) draw.KeyspaceWrite();
    if (operation == Operation::kKeyspaceRead) draw.KeyspaceRead();
    return draw.Finish(collection_type, CollectionPartOf(first_key));
  }
  if (operation == Operation::kGet || kv::HasTrait(operation, kv::Trait::kOneSequence) ||
      operation == Operation::kLogAppend || kv::FamilyOf(operation) == kv::Family::kObject) {
    return KeysOfRow(collection_type, first_key, kv::IsWrite(operation));
  }
  if (operation == Operation::kCommit) draw.Commit();
  if (operation == Operation::kPrepare || operation == Operation::kTxnRead) draw.Part();
  return draw.Finish(collection_type, "");
}

}  // namespace rasputin::range
