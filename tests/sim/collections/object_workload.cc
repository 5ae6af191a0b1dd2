// See object_workload.h.

#include "tests/sim/collections/object_workload.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "api/messages/message_text.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/object/object_rows.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/object.pb.h"
#include "tests/sim/collections/object_journal.h"

namespace rasputin::sim::collections {

namespace {

using Sighting = ObjectJournal::Sighting;
using Write = ObjectJournal::Write;

constexpr char kCollection[] = "objects";

constexpr char kPublished[] = "object: an upload is published";
constexpr char kStreamed[] = "object: a stream of several messages is published";
constexpr char kCancelled[] = "object: a stream is cancelled";
constexpr char kLatePiece[] = "object: a piece comes after the end of its upload";
constexpr char kPieceAfterCollect[] = "object: a piece is written after the first removal";
constexpr char kPieceAfterForget[] = "object: a piece comes after the last removal";
constexpr char kEndedUpload[] = "object: an upload that has ended is not published";
constexpr char kGap[] = "object: an upload with a gap is not published";
constexpr char kSpread[] = "object: pieces are removed from several ranges";
constexpr char kConditionFails[] = "object: a condition fails";
constexpr char kOldVersion[] = "object: a replaced version is read";
constexpr char kGone[] = "object: a reader loses its version";
constexpr char kEnded[] = "object: a new download of an ended version is refused";
constexpr char kAtSnapshot[] = "object: pieces are read at a snapshot";

void Tune(Random* random, ClusterOptions* cluster) {
  server::ObjectOptions& objects = cluster->front.objects;
  objects.piece_bytes = static_cast<uint32_t>(random->Between(20, 300));
  objects.upload_duration = std::chrono::milliseconds(random->Between(100, 500));
  objects.steps_max = 2 << random->Between(0, 6);
  cluster->front.upkeep_period = std::chrono::milliseconds(random->Between(20, 100));
  if (random->Chance(0.2)) objects.memory_bytes = 10 * objects.piece_bytes;
}

class Objects final : public Workload {
 public:
  explicit Objects(Stage* stage) : stage_(*stage), random_(stage->random) {}

  void Prepare() override {
    names_ = {"a", std::string("a\0", 2), "b", "ab", "\xff"};
    names_.resize(stage_.Setting("object.names", 1, 5));
    type::v1::CollectionOptions options;
    options.set_keep_ms(keep_ms_);
    id_ = stage_.CreateCollection(kCollection, type::v1::COLLECTION_TYPE_OBJECT, options);
    const auto weigh = [this](const char* name, int64_t low, int64_t high, Action action) {
      actions_.insert(actions_.end(), stage_.Setting(name, low, high), action);
    };
    weigh("object.puts", 1, 3, &Objects::Put);
    weigh("object.streams", 0, 2, &Objects::PutStream);
    weigh("object.uploads", 0, 4, &Objects::Upload);
    weigh("object.deletes", 0, 2, &Objects::Delete);
    weigh("object.reads", 3, 8, &Objects::ReadNewest);
  }

  void Act(Then done) override { (this->*actions_[random_.Below(actions_.size())])(done); }
  void ReadAt(const Snapshot& snapshot, Then done) override { Read(snapshot, done); }

  std::string SplitKey(const std::string&) override {
    if (random_.Chance(0.2)) return kv::ObjectNoteKey(SomeName(), 1);
    return random_.Chance(0.6) ? last_piece_key_ : "";
  }

  void OnApplied(int, range::RangeId range, const kv::Command& command, bool first) override {
    if (command.operation == kv::Operation::kClose &&
        Parse<storage::v1::CloseCommand>(command.body).has_hold())
      held_ = true;
    if (first && command.operation == kv::Operation::kObjectBegin) OnBegin(command);
    const bool is_piece = command.operation == kv::Operation::kObjectChunk;
    if (!first || (!is_piece && command.operation != kv::Operation::kObjectCollect)) return;
    const auto body = Parse<storage::v1::ObjectCommand>(command.body);
    const bool late = command.version > body.upload().until();
    Removal& removal = removals_[body.upload().id()];
    if (!is_piece) {
      removal.last = late;
      if (removal.ranges.insert(range).second && removal.ranges.size() == 2) stage_.Hit(kSpread);
      return;
    }
    last_piece_key_ = kv::ObjectChunkKey(body.name(), body.upload().id(), body.offset());
    if (late) stage_.Hit(kLatePiece);
    if (!late && !removal.ranges.empty()) stage_.Hit(kPieceAfterCollect);
    if (removal.last) stage_.Hit(kPieceAfterForget);
  }

  RealTime HoldBack(int, const server::ForwardRequest& request) override {
    const kv::Operation operation = request.payload.operation;
    const bool fits = operation == kv::Operation::kObjectChunk ||
                      operation == kv::Operation::kObjectPut ||
                      operation == kv::Operation::kObjectCollect;
    return fits && Percent(late_percent_) ? Dawdle() : 0;
  }

  void Finish() override {
    stage_.Await([this] { return AwaitedNote(); });
    for (const std::string& name : names_) {
      Download download{Look(name, 0), NewRequest<object::v1::GetRequest>(name)};
      const Reply reply = stage_.Demand(Rpc::kObjectGet, download.request);
      for (const absl::Cord& page : reply.pages) OnPage(&download, page);
      OnGot(download, reply, {});
    }
    stage_.Await([this] { return AwaitedNote(); });
  }

  void Judge(const std::vector<Feed>& feeds) override {
    const std::string problem = journal_.Judge(feeds, keep_ms_);
    Demand(problem.empty(), problem);
    JudgeRows();
  }

 private:
  using Action = void (Objects::*)(const Then&);
  struct Removal {
    std::set<range::RangeId> ranges;
    bool last = false;
  };
  struct Download {
    Sighting sighting;
    object::v1::GetRequest request;
    bool began = false;
    const Write* put = nullptr;
    std::string bytes{};
    // These two say what was known of the requested version when the call was made.
    bool had_ended = false;
    uint64_t noted_until = 0;
  };
  struct Pieces {
    Write* write;
    uint64_t upload_id;
    Then done;
    size_t under_way = 1;
    bool must_fail = false;
    bool all_confirmed = true;
  };

  const server::ObjectOptions& options() const { return stage_.cluster.options().front.objects; }
  bool Percent(int64_t percent) { return random_.Between(0, 99) < percent; }
  RealTime Dawdle() { return random_.Between(0, 2 * options().upload_duration.count()); }
  const std::string& SomeName() { return names_[random_.Below(names_.size())]; }
  void Demand(bool holds, const std::string& otherwise) {
    if (!holds) stage_.Violate("Objects", otherwise);
  }

  template <typename Request>
  static Request NewRequest(const std::string& name) {
    Request request;
    request.set_collection(kCollection);
    request.set_name(name);
    return request;
  }

  Sighting Look(const std::string& name, uint64_t at) {
    return {name, at, stage_.now(), stage_.clocks.Lowest()};
  }
  void Saw(Sighting sighting, uint64_t version) {
    sighting.version = version;
    sighting.clock_max = stage_.clocks.Highest();
    sighting.ended = stage_.now();
    journal_.sightings.push_back(std::move(sighting));
  }
  const Write* PutOf(const object::v1::ObjectInfo& info) {
    if (info.version() == 0) return nullptr;
    const Write* put = journal_.PutOf(info);
    Demand(put != nullptr, "no put has written " + api::MessageText(info));
    return put;
  }

  Write* NewWrite() {
    Write& write = journal_.writes.emplace_back();
    write.name = SomeName();
    write.tag = absl::StrCat(journal_.writes.size() - 1);
    write.began = stage_.now();
    write.bytes.resize(options().piece_bytes * random_.Below(random_.Chance(0.2) ? 7 : 3) +
                       (random_.Chance(0.3) ? 0 : random_.Below(options().piece_bytes)));
    for (char& byte : write.bytes) byte = static_cast<char>(random_.Next());
    if (Percent(expiring_percent_)) write.ttl_ms = random_.Between(1, 300);
    if (random_.Chance(0.25)) write.replaces = random_.Chance(0.3) ? 0 : newest_[write.name];
    return &write;
  }

  template <typename Request>
  Request RequestOf(const Write& write) {
    auto request = NewRequest<Request>(write.name);
    *request.mutable_request_id() = stage_.NewRequestId();
    object::v1::PutOptions& put = *request.mutable_options();
    put.mutable_attributes()->set_content_type(write.tag);
    put.set_expires_after_ms(write.ttl_ms);
    if (write.replaces.has_value()) put.set_expected_version(*write.replaces);
    if (write.replaces == uint64_t{0}) put.set_expected_absent(true);
    if (random_.Chance(0.5)) request.set_crc32c(api::Crc32c(write.bytes));
    return request;
  }

  // `version` is that of the write, or else the one that its condition has met.
  void OnWritten(Write* write, const Reply& reply, bool success, uint64_t version) {
    Demand(reply.code != absl::StatusCode::kInvalidArgument, reply.message);
    write->ended = stage_.now();
    write->unknown = !reply.ok() && (write->unknown || reply.unknown);
    if (success) newest_[write->name] = write->version = version;
    if (success || !reply.ok()) return;
    stage_.Hit(kConditionFails);
    Demand(write->replaces.value_or(version) != version || (write->deletes && version == 0),
           "a condition fails although it holds");
    Saw({write->name, 0, write->began}, version);
  }
  void OnPut(Write* write, const Reply& reply, const object::v1::PutResponse& response) {
    OnWritten(write, reply, response.success(), response.version());
  }

  void PutWhole(Write* write, object::v1::PutRequest request, const Then& done) {
    request.set_data(write->bytes);
    stage_.Write(Rpc::kObjectPut, request, [this, write, done](const Reply& reply) {
      OnPut(write, reply, Parse<object::v1::PutResponse>(reply.body));
      done();
    });
  }
  void Put(const Then& done) {
    Write* write = NewWrite();
    PutWhole(write, RequestOf<object::v1::PutRequest>(*write), done);
  }

  // Without a success, a stream that was sent to its end is repeated as one message.
  void PutStream(const Then& done) {
    Write* write = NewWrite();
    const auto request = RequestOf<object::v1::PutRequest>(*write);
    Node* node = &stage_.cluster.node(stage_.SomeNode());
    const auto stream = std::make_shared<FrontStream>();
    stream->input.ended = false;
    const auto end = [this, write, request, node, stream, done](const std::optional<Reply>& reply) {
      if (std::exchange(stream->cancelled, true)) return;
      node->WakeStreams();
      if (reply.has_value() && reply->ok()) {
        Demand(stream->input.ended, "a Put is answered before its end");
        OnPut(write, *reply, Parse<object::v1::PutResponse>(reply->body));
        if (write->version != 0) stage_.Hit(kStreamed);
        return done();
      }
      write->unknown = stream->input.ended && (!reply.has_value() || reply->unknown);
      if (stream->input.ended) return PutWhole(write, request, done);
      stage_.Hit(kCancelled);
      done();
    };
    const auto answered = [this, end](FrontAnswer answer) {
      stage_.After(0, [end, reply = stage_.ReplyOf(std::move(answer))] { end(reply); });
    };
    node->Call(Rpc::kObjectPut, absl::Cord(request.SerializeAsString()), 3600 * kSecond, answered,
               nullptr, stream);
    RealTime at = 0;
    for (size_t sent = 0; sent <= write->bytes.size();) {
      object::v1::PutRequest next;
      const size_t size = random_.Below(3 * options().piece_bytes);
      next.set_data(write->bytes.substr(sent, size));
      sent += size;
      at += 1 + (Percent(late_percent_) ? Dawdle() : random_.ExponentialNs(3 * kMillisecond));
      stage_.After(at, [node, stream, next, last = sent > write->bytes.size()] {
        if (stream->cancelled) return;
        stream->input.messages.emplace_back(next.SerializeAsString());
        stream->input.ended = last;
        stream->resumed = true;
        node->WakeStreams();
      });
    }
    stage_.After(Percent(leaving_percent_) ? random_.Between(0, at) : at + 300 * kMillisecond,
                 [end] { end(std::nullopt); });
  }

  void Upload(const Then& done) {
    Write* write = NewWrite();
    const auto begun = [this, write, done](const Reply& reply) {
      if (!reply.ok()) return done();
      const auto upload = Parse<object::v1::BeginUploadResponse>(reply.body);
      const auto pieces = std::make_shared<Pieces>(Pieces{write, upload.upload_id(), done});
      for (size_t offset = 0; offset < write->bytes.size(); offset += upload.piece_bytes()) {
        SendPiece(pieces, offset);
      }
      if (!Percent(leaving_percent_)) return OnPiece(pieces);
      if (random_.Chance(0.4)) return done();
      stage_.After(random_.ExponentialNs(20 * kMillisecond), [this, pieces] {
        Abort(*pieces, [this, pieces](const Reply& aborted) {
          pieces->must_fail |= aborted.ok();
          OnPiece(pieces);
        });
      });
    };
    stage_.Call(Rpc::kObjectBeginUpload, NewRequest<object::v1::BeginUploadRequest>(write->name),
                begun);
  }

  void Abort(const Pieces& pieces, Stage::Replied replied) {
    auto request = NewRequest<object::v1::AbortUploadRequest>(pieces.write->name);
    request.set_upload_id(pieces.upload_id);
    stage_.Call(Rpc::kObjectAbortUpload, request, std::move(replied));
  }

  void SendPiece(const std::shared_ptr<Pieces>& pieces, size_t offset) {
    if (random_.Chance(0.04)) {
      pieces->must_fail = true;
      return;
    }
    auto request = NewRequest<object::v1::PutPieceRequest>(pieces->write->name);
    request.set_upload_id(pieces->upload_id);
    request.set_offset(offset);
    request.set_data(pieces->write->bytes.substr(offset, options().piece_bytes));
    ++pieces->under_way;
    stage_.Write(Rpc::kObjectPutPiece, request, [this, pieces](const Reply& reply) {
      Demand(reply.code != absl::StatusCode::kAlreadyExists, reply.message);
      pieces->all_confirmed &= reply.ok();
      OnPiece(pieces);
    });
  }

  // The client publishes whatever became of its pieces, because it is the server that must check.
  void OnPiece(const std::shared_ptr<Pieces>& pieces) {
    if (--pieces->under_way > 0) return;
    auto request = RequestOf<object::v1::PublishRequest>(*pieces->write);
    request.set_upload_id(pieces->upload_id);
    request.set_size(pieces->write->bytes.size());
    const auto published = [this, pieces](const Reply& reply) {
      OnPut(pieces->write, reply, Parse<object::v1::PublishResponse>(reply.body).result());
      Demand(!reply.ok() || !pieces->must_fail, "an aborted or incomplete upload is published");
      if (pieces->write->version != 0) stage_.Hit(kPublished);
      if (reply.reason == v1::ERROR_REASON_OBJECT_GONE) stage_.Hit(kEndedUpload);
      if (reply.code == absl::StatusCode::kFailedPrecondition) {
        Demand(pieces->must_fail || !pieces->all_confirmed, reply.message);
        stage_.Hit(kGap);
      }
      pieces->done();
    };
    stage_.After(Percent(late_percent_) ? Dawdle() : 0, [this, pieces, request, published] {
      stage_.Write(Rpc::kObjectPublish, request, published);
      if (!Percent(leaving_percent_)) return;
      stage_.After(random_.ExponentialNs(10 * kMillisecond),
                   [this, pieces] { Abort(*pieces, [](const Reply&) {}); });
    });
  }

  void Delete(const Then& done) {
    Write* write = NewWrite();
    write->deletes = true;
    if (write->replaces == uint64_t{0}) write->replaces.reset();
    auto request = NewRequest<object::v1::DeleteRequest>(write->name);
    *request.mutable_request_id() = stage_.NewRequestId();
    request.set_expected_version(write->replaces.value_or(0));
    stage_.Write(Rpc::kObjectDelete, request, [this, write, done](const Reply& reply) {
      const auto response = Parse<object::v1::DeleteResponse>(reply.body);
      OnWritten(write, reply, response.success(),
                response.success() ? response.version() : response.previous_version());
      if (!write->replaces.has_value()) write->replaces = response.previous_version();
      done();
    });
  }

  void ReadNewest(const Then& done) { Read({}, done); }
  void Read(const Snapshot& snapshot, const Then& done) {
    if (random_.Chance(0.65)) return Get(snapshot, done);
    if (random_.Chance(0.6)) {
      object::v1::ListRequest request;
      request.set_collection(kCollection);
      request.set_at(snapshot.version);
      request.set_limit(static_cast<uint32_t>(random_.Below(3)));
      if (random_.Chance(0.3)) request.set_prefix(SomeName());
      return List(request, done);
    }
    auto request = NewRequest<object::v1::StatRequest>(SomeName());
    request.set_at(snapshot.version);
    stage_.Call(Rpc::kObjectStat, request,
                [this, done, look = Look(request.name(), request.at())](const Reply& reply) {
                  const auto response = Parse<object::v1::StatResponse>(reply.body);
                  PutOf(response.info());
                  if (reply.ok()) Saw(look, response.info().version());
                  done();
                });
  }

  void List(object::v1::ListRequest request, const Then& done) {
    auto listed = [this, request, done, look = Look("", request.at())](const Reply& reply) mutable {
      if (!reply.ok()) return done();
      const auto page = Parse<object::v1::ListResponse>(reply.body);
      auto info = page.objects().begin();
      for (const std::string& name : std::set<std::string>(names_.begin(), names_.end())) {
        if (!absl::StartsWith(name, request.prefix()) || name < request.start()) continue;
        if (!page.next_start().empty() && name >= page.next_start()) break;
        look.name = name;
        const bool found = info != page.objects().end() && info->name() == name;
        if (found) PutOf(*info);
        Saw(look, found ? (info++)->version() : 0);
      }
      Demand(info == page.objects().end(), "a page has names out of place");
      if (page.next_start().empty()) return done();
      Demand(page.next_start() > request.start(), "a list does not get on");
      request.set_start(page.next_start());
      List(request, done);
    };
    stage_.Call(Rpc::kObjectList, request, listed);
  }

  void Get(const Snapshot& snapshot, const Then& done) {
    const auto download = std::make_shared<Download>();
    object::v1::GetRequest& request = download->request =
        NewRequest<object::v1::GetRequest>(SomeName());
    request.set_at(snapshot.version);
    if (random_.Chance(0.3)) request.set_offset(random_.Below(3 * options().piece_bytes));
    if (random_.Chance(0.3)) request.set_length(random_.Below(3 * options().piece_bytes));
    if (snapshot.version == 0 && random_.Chance(0.3)) {
      for (const Write& old : journal_.writes) {
        const bool has_pieces = !old.deletes && old.bytes.size() > options().piece_bytes;
        if (old.name == request.name() && has_pieces && random_.Chance(0.6))
          request.set_version(old.version);
      }
    }
    if (request.version() != 0 && random_.Chance(0.5)) request.set_offset(1);
    download->had_ended = request.version() != 0 && request.version() < newest_[request.name()];
    download->noted_until = noted_until_[{request.name(), request.version()}];
    downloads_.push_back(download);
    download->sighting = Look(request.name(), request.at());
    download->sighting.version = request.version();
    stage_.Stream(
        Rpc::kObjectGet, request,
        [this, download](const absl::Cord& page) { return OnPage(download.get(), page); },
        [this, download, snapshot, done](const Reply& reply) {
          OnGot(*download, reply, snapshot);
          done();
        });
  }

  void OnBegin(const kv::Command& command) {
    const auto body = Parse<storage::v1::ObjectCommand>(command.body);
    if (body.reader().empty()) return;
    noted_until_[{body.name(), body.note_id()}] = kv::VersionAfter(command.version, keep_ms_);
  }

  // A download without an answer may have begun with any version that its request allows.
  bool MayContinueAnother(const Download& download) const {
    const object::v1::GetRequest& request = download.request;
    const auto may_have_begun = [&](const std::shared_ptr<Download>& other) {
      return other.get() != &download && other->request.name() == request.name() &&
             !other->had_ended &&
             (other->sighting.version == request.version() ||
              (!other->began && other->sighting.version == 0));
    };
    return request.offset() != 0 &&
           std::any_of(downloads_.begin(), downloads_.end(), may_have_begun);
  }

  bool OnPage(Download* download, const absl::Cord& bytes) {
    const auto page = Parse<object::v1::GetResponse>(bytes);
    const object::v1::GetRequest& request = download->request;
    if (!std::exchange(download->began, true)) {
      download->put = PutOf(page.info());
      const uint64_t version = download->sighting.version = page.info().version();
      if (request.version() == 0) Saw(download->sighting, version);
      Demand(request.version() == 0 || request.version() == version, "a Get has another version");
      Demand(!download->had_ended || held_ || MayContinueAnother(*download),
             absl::StrCat("a new download gets version ", version, ", which has ended"));
    }
    if (page.data().empty()) return true;
    Demand(page.offset() == request.offset() + download->bytes.size() &&
               page.crc32c() == api::Crc32c(page.data()),
           "a response has a wrong offset or checksum");
    download->bytes += page.data();
    return true;
  }

  void OnGot(Download download, const Reply& reply, const Snapshot& snapshot) {
    const object::v1::GetRequest& request = download.request;
    std::string wanted = download.put == nullptr ? "" : download.put->bytes;
    wanted.erase(0, request.offset());
    if (request.length() != 0) wanted = wanted.substr(0, request.length());
    Demand(
        reply.ok() ? download.began && download.bytes == wanted
                   : absl::StartsWith(wanted, download.bytes),
        absl::StrCat("a Get has other bytes than the put of version ", download.sighting.version));
    if (reply.ok() && wanted.size() > options().piece_bytes) {
      if (request.at() != 0) stage_.Hit(kAtSnapshot);
      if (request.version() != 0 && request.version() < newest_[request.name()])
        stage_.Hit(kOldVersion);
    }
    if (reply.reason != v1::ERROR_REASON_OBJECT_GONE) return;
    stage_.Hit(kGone);
    download.sighting.clock_max = stage_.clocks.Highest();
    const bool continues =
        request.offset() != 0 && download.sighting.clock_max < download.noted_until;
    if (!download.began && !continues) {
      stage_.Hit(kEnded);
      // The version must have ended, but its pieces may still be kept.
      download.sighting.clock_max = kv::VersionAfter(download.sighting.clock_max, keep_ms_ + 1000);
    }
    journal_.losses.push_back(download.sighting);
    Demand(stage_.clocks.Highest() >= snapshot.held_until || stage_.totals.count("merges") != 0,
           "pieces are removed under a hold");
  }

  // Holds last for seconds, so few seeds wait for the pieces that they keep.
  std::string AwaitedNote() {
    for (const auto& [key, row] : stage_.Rows(id_)) {
      if (kv::ObjectRowAt(kv::ParseItemKey(key).value().position) != kv::ObjectRow::kNote) continue;
      const auto note = kv::DecodeObjectNote(row);
      const bool ending = note.ok() && note->state() == storage::v1::ObjectNote::STATE_ENDING;
      if (!ending || !held_ || outlasts_holds_) return "a note stays: " + absl::CEscape(key);
    }
    return "";
  }

  // Rows with an expiry are garbage of kv/history, which goes in its own time.
  void JudgeRows() {
    std::map<std::string, std::string> rows = stage_.Rows(id_);
    while (!rows.empty()) {
      const auto first = rows.extract(rows.begin());
      const kv::ItemKeyParts key = kv::ParseItemKey(first.key()).value();
      kv::RowView row;
      const bool readable = kv::DecodeRow(first.mapped(), &row).ok();
      if (readable && row.expires != 0) continue;
      if (readable && kv::ObjectRowAt(key.position) == kv::ObjectRow::kNote) {
        const uint64_t upload_id = kv::DecodeObjectNote(first.mapped())->head().upload().id();
        const kv::KeySpan pieces = kv::ObjectChunkKeys(key.name, upload_id);
        rows.erase(rows.lower_bound(pieces.begin), rows.lower_bound(pieces.end));
        continue;
      }
      if (!readable || kv::ObjectRowAt(key.position) != kv::ObjectRow::kHead)
        return Demand(false, "a row has no owner: " + absl::CEscape(first.key()));
      const storage::v1::ObjectHead head = kv::DecodeObjectHead(row.payload).value();
      if (!head.has_upload()) {
        Demand(rows.erase(kv::ObjectBodyKey(key.name)) == 1, "an object lacks its body");
        continue;
      }
      for (uint64_t offset = 0; offset < head.size(); offset += options().piece_bytes) {
        Demand(rows.erase(kv::ObjectChunkKey(key.name, head.upload().id(), offset)) == 1,
               "an object lacks a piece");
      }
    }
  }

  Stage& stage_;
  Random& random_;
  const uint64_t keep_ms_ = stage_.Setting("object.keep_ms", 1, 300);
  const int64_t late_percent_ = stage_.Setting("object.late", 0, 12);
  const int64_t leaving_percent_ = stage_.Setting("object.leaving", 0, 50);
  const int64_t expiring_percent_ = stage_.Setting("object.expiring", 0, 30);
  const bool outlasts_holds_ = stage_.Setting("object.patience", 0, 9) == 9;
  bool held_ = false;
  uint64_t id_ = 0;
  std::vector<std::string> names_;
  std::vector<Action> actions_;
  ObjectJournal journal_;
  std::map<std::string, uint64_t> newest_;  // The version of the last answered write of each name.
  std::map<uint64_t, Removal> removals_;    // The key is the upload id.
  std::string last_piece_key_;
  std::vector<std::shared_ptr<Download>> downloads_;
  std::map<std::pair<std::string, uint64_t>, uint64_t> noted_until_;  // By name and version.
};

}  // namespace

WorkloadKind ObjectWorkload() {
  return {
      "object",
      {kPublished, kStreamed, kCancelled, kLatePiece, kPieceAfterCollect, kPieceAfterForget,
       kEndedUpload, kGap, kSpread, kConditionFails, kOldVersion, kGone, kEnded, kAtSnapshot},
      Tune,
      [](Stage* stage) -> std::unique_ptr<Workload> { return std::make_unique<Objects>(stage); }};
}

}  // namespace rasputin::sim::collections
